import ApusPlacement

/// The stock in a consistent cut of all partitions, for the audit.
struct PartitionedStock: Sendable {
    private let home: [String: StockPool]
    private let borrowers: [Int: [String: StockPool]]

    /// - Parameter pools: the result of `StockTable.pools` for each partition.
    init(_ pools: [Int: [String: StockPool]]) {
        home = pools[StockPool.home] ?? [:]
        borrowers = pools.filter { $0.key != StockPool.home }
    }

    /// Returns the row that a product would have without partitions. Units in transit count as available.
    func total(of homeRow: Books.Product) -> Books.Product {
        guard let pool = home[homeRow.id] else { return homeRow }
        var available = pool.available
        var reserved = pool.totalReserved
        var sold = pool.totalSold
        for borrower in borrowers.values.compactMap({ $0[homeRow.id] }) {
            let transit = Self.transit(between: pool, and: borrower)
            let report = pool.reports[borrower.partition] ?? StockPool.Report()
            available.add(borrower.available.adding(transit.lent).adding(transit.returned))
            reserved.add(borrower.reserved.subtracting(report.reserved))
            sold.add(borrower.sold.subtracting(report.sold))
        }
        // A home row that does not add up must show in the total.
        let error = homeRow.initial.subtracting(homeRow.available.adding(homeRow.reserved).adding(homeRow.sold))
        return Books.Product(
            id: homeRow.id, initial: pool.supply.adding(error), available: available, reserved: reserved, sold: sold)
    }

    /// The units that one partition has received and the other has never sent, as after the restore of only one of them.
    var discrepancies: [Discrepancy] {
        var found: [Discrepancy] = []
        for (number, pools) in borrowers {
            for (id, borrower) in pools {
                let transit = Self.transit(between: home[id] ?? StockPool(at: StockPool.home), and: borrower)
                for (units, verb) in [(transit.lent, "lent to"), (transit.returned, "returned by")] where units < 0 {
                    let text = "\(units.magnitude) units have arrived that were never \(verb) partition \(number)"
                    found.append(Discrepancy(subject: "product \(id)", text: text))
                }
            }
        }
        return found.sorted { $0.description < $1.description }
    }

    private static func transit(between home: StockPool, and borrower: StockPool) -> (lent: Int64, returned: Int64) {
        let number = borrower.partition
        let returned = borrower.reports[number]?.returned ?? 0
        return (
            home.lent(to: number) - borrower.lent(to: number), returned.subtracting(home.reports[number]?.returned ?? 0)
        )
    }
}
