import ApusPlacement
import ApusStock

/// The stock in a consistent cut of all partitions, for the audit.
struct PartitionedStock: Sendable {
    private let home: [String: StockPool]
    private let borrowers: [Int: [String: StockPool]]

    /// - Parameter pools: the result of `StockTable.pools` for each partition.
    init(_ pools: [Int: [String: StockPool]]) {
        home = pools[StockPool.home] ?? [:]
        // A new partition has the units of the migrations until it first runs. It never sells them, so they do not count.
        borrowers = pools.filter { $0.key != StockPool.home }.mapValues { pools in
            pools.filter { !$0.value.reports.isEmpty || $0.value.reserved != 0 || $0.value.sold != 0 }
        }
    }

    /// Returns the row that a product would have without partitions. Units in transit count as available.
    func total(of homeRow: AuditExcerpt.Product) -> AuditExcerpt.Product {
        guard let pool = home[homeRow.id] else { return homeRow }
        let (balance, reserved, sold) = counters(of: homeRow.id, pool)
        // A home row that does not add up must show in the total.
        let error = homeRow.initial.subtracting(homeRow.available.adding(homeRow.reserved).adding(homeRow.sold))
        // Oversold units count as supplied here, because `discrepancies` reports them.
        return AuditExcerpt.Product(
            id: homeRow.id, initial: pool.supply.adding(error).subtracting(min(0, balance)), available: max(0, balance),
            reserved: reserved, sold: sold)
    }

    /// The effects of lost commits: oversold units, and transfers that the partitions have not repaired yet.
    var discrepancies: [Discrepancy] {
        var found: [Discrepancy] = []
        for (id, pool) in home {
            let balance: Int64 = counters(of: id, pool).available
            guard balance < 0 else { continue }
            let text = "\(balance.magnitude) units are reserved or sold beyond the supply; set the stock to accept that"
            found.add("product \(id)", text)
        }
        for (number, pools) in borrowers {
            for (id, borrower) in pools {
                let transit = Self.transit(between: home[id] ?? StockPool(at: StockPool.home), and: borrower)
                for (units, verb) in [(transit.lent, "lent to"), (transit.returned, "returned by")] where units < 0 {
                    let text = "\(units.magnitude) units have arrived that were never \(verb) partition \(number)"
                    found.add("product \(id)", text)
                }
            }
        }
        return found.sorted { $0.description < $1.description }
    }

    /// Returns the counters of all partitions. `available` is negative if units were oversold.
    private func counters(of id: String, _ pool: StockPool) -> (available: Int64, reserved: Int64, sold: Int64) {
        var available = pool.available.subtracting(pool.deficit)
        var reserved = pool.totalReserved
        var sold = pool.totalSold
        for borrower in borrowers.values.compactMap({ $0[id] }) {
            let transit = Self.transit(between: pool, and: borrower)
            let report = pool.reports[borrower.partition] ?? StockPool.Report()
            available.add(borrower.available.adding(transit.lent).adding(transit.returned))
            reserved.add(borrower.reserved.subtracting(report.reserved))
            sold.add(borrower.sold.subtracting(report.sold))
        }
        // The home partition reclaims the units of an abandoned partition only while it runs, so they are added here.
        for number in pool.reports.keys where borrowers[number] == nil { available.add(pool.held(by: number)) }
        return (available, reserved, sold)
    }

    private static func transit(between home: StockPool, and borrower: StockPool) -> (lent: Int64, returned: Int64) {
        let number = borrower.partition
        let returned = borrower.reports[number]?.returned ?? 0
        return (
            home.lent(to: number) - borrower.lent(to: number), returned.subtracting(home.reports[number]?.returned ?? 0)
        )
    }
}
