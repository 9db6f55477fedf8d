/// The totals and findings of one shop. Its size depends on the number of products, and not on the number of orders.
struct AuditReport: Sendable {
    /// The units of the confirmed orders, and of those that were refunded without a restock.
    private(set) var ordered: AuditExcerpt.Quantities = [:]
    private(set) var charged: Int64 = 0
    private(set) var refunded: Int64 = 0
    private(set) var confirmedTotal: Int64 = 0
    private(set) var ordersByStatus: [String: Int] = [:]
    private(set) var ordersByPartition: [Int: Int] = [:]
    private(set) var openRefunds: Int = 0
    private(set) var doneRefunds: Int = 0
    /// The number of open orders that were excluded from the audit, or nil if the shop is stopped.
    private(set) var ordersLeftOut: Int?
    private var rowFindings = FindingList()
    private var storedProducts: [AuditExcerpt.Product] = []
    private var held: AuditExcerpt.Quantities = [:]
    private var committed: AuditExcerpt.Quantities = [:]
    private var heldLeftOut: AuditExcerpt.Quantities = [:]
    private var soldLeftOut: AuditExcerpt.Quantities = [:]
    private var soldBalances: [Int: AuditExcerpt.Quantities] = [:]

    var balance: Int64 { charged - refunded }

    /// The products as they would be without the orders that were left out.
    var products: [AuditExcerpt.Product] {
        storedProducts.map {
            let held = heldLeftOut[$0.id] ?? 0
            let sold = soldLeftOut[$0.id] ?? 0
            return AuditExcerpt.Product(
                id: $0.id, initial: $0.initial, available: $0.available.adding(held).adding(sold),
                reserved: $0.reserved.subtracting(held), sold: $0.sold.subtracting(sold))
        }
    }

    /// The findings, which are only valid once all excerpts have been added.
    var findings: FindingList {
        var all = rowFindings
        all.add(checkStock(), to: .stock)
        if balance != confirmedTotal {
            let text =
                "the balance is \(AuditExcerpt.amount(balance)), "
                + "the total of the confirmed orders is \(AuditExcerpt.amount(confirmedTotal))"
            all.add([Discrepancy(subject: "money", text: text)], to: .balance)
        }
        return all
    }

    /// Checks an excerpt that has either all or none of the records of each order, and adds it to the totals.
    mutating func add(_ excerpt: AuditExcerpt) {
        let orders = excerpt.ordersByID
        rowFindings.add(excerpt.damages, to: .files)
        rowFindings.add(excerpt.checkOrders(), to: .orders)
        rowFindings.add(excerpt.checkSagas(orders), to: .sagas)
        rowFindings.add(excerpt.checkRefunds(orders), to: .refunds)
        rowFindings.add(excerpt.checkReservations(orders), to: .reservations)
        rowFindings.add(excerpt.checkMoney(orders), to: .money)
        rowFindings.add(excerpt.checkCharges(orders), to: .charges)
        rowFindings.add(excerpt.checkCheckouts(orders), to: .checkouts)
        addStock(of: excerpt)
        addOrders(of: excerpt)
    }

    /// Checks an excerpt that has either all or none of the orders of each Idempotency-Key.
    mutating func addKeys(_ excerpt: AuditExcerpt) { rowFindings.add(excerpt.checkKeys(), to: .keys) }

    private mutating func addStock(of excerpt: AuditExcerpt) {
        storedProducts += excerpt.products
        held.add(excerpt.reservations.units(in: "held"))
        committed.add(excerpt.committedUnits)
        heldLeftOut.add(excerpt.reservationsLeftOut.units(in: "held"))
        soldLeftOut.add(excerpt.reservationsLeftOut.units(in: "committed"))
        for (partition, units) in excerpt.soldBalances { soldBalances[partition, default: [:]].add(units) }
        for order in excerpt.soldOrders { ordered.add(order.quantities) }
    }

    private mutating func addOrders(of excerpt: AuditExcerpt) {
        for entry in excerpt.ledger {
            charged.add(max(0, entry.amount))
            refunded = refunded.subtracting(min(0, entry.amount))
        }
        for order in excerpt.paidOrders { confirmedTotal.add(order.total) }
        for order in excerpt.orders { ordersByStatus[order.status, default: 0] += 1 }
        ordersByPartition.merge(excerpt.orderCounts, uniquingKeysWith: +)
        openRefunds += excerpt.refunds.values.count(where: \.isOpen)
        doneRefunds += excerpt.orders.count(where: excerpt.isRefunded)
        if let count = excerpt.ordersLeftOut { ordersLeftOut = (ordersLeftOut ?? 0) + count }
    }

    private func checkStock() -> [Discrepancy] {
        var found: [Discrepancy] = []
        for product in products {
            // The retired units of a removed partition are gone, so partitions are checked one by one below.
            let units: Int64? = soldBalances.isEmpty ? committed[product.id, default: 0] : nil
            found += product.discrepancies(held: held[product.id] ?? 0, committed: units)
            found += product.compare(product.sold, "sold", ordered[product.id] ?? 0, "the sum of confirmed orders")
        }
        for (partition, balances) in soldBalances.sorted(by: { $0.key < $1.key }) {
            for (id, units) in balances where units != 0 {
                let text = "sold differs by \(units) from the sum of committed reservations in partition \(partition)"
                found.add("product \(id)", text)
            }
        }
        for id in Set(ordered.keys).subtracting(storedProducts.map(\.id)) {
            found.add("product \(id)", "was sold, but is unknown to the inventory")
        }
        return found
    }
}
