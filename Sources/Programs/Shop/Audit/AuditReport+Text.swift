import ApusText

extension AuditReport {
    /// The number of products that a table shows even if they have no orders.
    private static let maxIdleProducts: Int = 100

    /// The totals as tables, without the findings.
    var text: String {
        let stock = Self.stockTable(
            columns: ["initial", "available", "reserved", "sold", "ordered"], ordered: ordered,
            rows: products.map { ($0.id, [$0.initial, $0.available, $0.reserved, $0.sold, ordered[$0.id] ?? 0]) })
        let money: [[String]] = [
            ["  charged", AuditExcerpt.amount(charged)], ["  refunded", AuditExcerpt.amount(refunded)],
            ["  balance", AuditExcerpt.amount(balance)], ["  confirmed orders", AuditExcerpt.amount(confirmedTotal)],
        ]
        var orders: [[String]] = ["confirmed", "cancelled", "pending"].map {
            ["  \($0)", "\(ordersByStatus[$0] ?? 0)"]
        }
        orders.append(["  all", "\(ordersByStatus.values.reduce(0, +))"])
        var text = "Stock\n\(stock)\nMoney\n\(TextTable.text(money))\nOrders\n\(TextTable.text(orders))"
        if doneRefunds + openRefunds > 0 {
            text += "\nRefunds\n" + TextTable.text([["  done", "\(doneRefunds)"], ["  open", "\(openRefunds)"]])
        }
        let partitions: [[String]] = ordersByPartition.sorted { $0.key < $1.key }.map {
            ["  \($0.key)", "\($0.value)"]
        }
        if !partitions.isEmpty { text += "\nOrders by partition\n" + TextTable.text(partitions) }
        return text
    }

    /// Returns a table of the first products, and of all that were ordered.
    static func stockTable(columns: [String], ordered: AuditExcerpt.Quantities, rows: [(id: String, numbers: [Int64])])
        -> String
    {
        let shown =
            Array(rows.prefix(maxIdleProducts)) + rows.dropFirst(maxIdleProducts).filter { ordered[$0.id] != nil }
        let cells: [[String]] = shown.map { row in ["  \(row.id)"] + row.numbers.map { "\($0)" } }
        let rest = shown.count < rows.count ? "  … and \(rows.count - shown.count) more without confirmed orders\n" : ""
        return TextTable.text([[""] + columns] + cells) + rest
    }
}
