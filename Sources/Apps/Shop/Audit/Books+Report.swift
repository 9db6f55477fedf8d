import ApusText

extension Books {
    /// The books as a table for a person, without the findings.
    var report: String {
        let bought = soldByOrders
        var rows = [["", "initial", "available", "reserved", "sold", "ordered"]]
        for product in products {
            let numbers = [product.initial, product.available, product.reserved, product.sold, bought[product.id] ?? 0]
            rows.append(["  " + product.id] + numbers.map(String.init))
        }
        let stock = "Stock\n" + TextTable.text(rows)
        func count(_ status: String) -> Int { orders.count { $0.status == status } }
        let money = TextTable.text([
            ["  charged", Self.amount(moneyTaken)], ["  refunded", Self.amount(moneyGivenBack)],
            ["  balance", Self.amount(moneyKept)], ["  confirmed orders", Self.amount(moneyOfConfirmedOrders)],
        ])
        let counts = TextTable.text([
            ["  confirmed", "\(count("confirmed"))"], ["  cancelled", "\(count("cancelled"))"],
            ["  pending", "\(count("pending"))"], ["  all", "\(orders.count)"],
        ])
        let partitions: [[String]] = orderCounts.sorted { $0.key < $1.key }.map { ["  \($0.key)", "\($0.value)"] }
        let spread = partitions.isEmpty ? "" : "\nOrders by partition\n" + TextTable.text(partitions)
        return stock + "\nMoney\n" + money + "\nOrders\n" + counts + spread
    }

    static func amount(_ minorUnits: Int64, in currency: String = Money.currency) -> String {
        Money(minorUnits).text(in: currency)
    }
}
