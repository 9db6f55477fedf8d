import ApusPlacement
import ApusPrimitives

extension StockRecall {
    /// Reclaims the units of departed partitions that have never sold, and covers deficits with the units on the shelf.
    func settle() async throws {
        let current: (round: Int64, departed: [Int]) = (gate.round, departed())
        let isNew: Bool = settled.withLock { $0 != current }
        if isNew {
            for number in current.departed { try await reclaim(from: number, among: nil) }
        }
        guard isNew || deficits.withLock({ !$0.isEmpty }) else { return }
        let deficit: Int64 = try await gate.transaction(in: database) { [self] connection in
            let products: [String] = try connection.strings(
                "SELECT product_id FROM stock_loans WHERE borrower = \(StockTable.deficitHolder)")
            // A covered product stays until the next call, in case this transaction fails.
            deficits.withLock { $0 = Set(products) }
            let remaining: [String: Int64] = try table.updatePools(
                of: products, at: StockPool.home, borrower: StockPool.home, connection
            ) { _, pool in
                pool.coverDeficit()
                return pool.deficit
            }
            return remaining.values.reduce(0, +)
        }
        settled.withLock { $0 = current }
        gate.log.record(deficit: deficit)
    }

    /// Puts the units that a departed partition had according to its last reports back on the shelf.
    ///
    /// - Parameter products: those whose supply is about to change. With nil, all return unless the partition has granted
    ///   claims, because it may then have sold units since its last report.
    func reclaim(from borrower: Int, among products: Set<String>?) async throws {
        let (units, withheld): (Int64, [String]) = try await gate.transaction(in: database) { [self] connection in
            let lent: [String] = try connection.strings(
                """
                SELECT product_id FROM stock_loans WHERE borrower = \(borrower) AND lent > returned + reserved + sold
                ORDER BY product_id
                """
            ).filter { products?.contains($0) ?? true }
            let sales: SQLQuery =
                "SELECT 1 FROM stock_loans WHERE borrower = \(borrower) AND (reserved <> 0 OR sold <> 0) LIMIT 1"
            guard try products != nil || lent.isEmpty || connection.query(sales).isEmpty else { return (0, lent) }
            let units: [String: Int64] = try table.updatePools(
                of: lent, at: StockPool.home, borrower: borrower, connection
            ) { _, pool in
                let held: Int64 = pool.held(by: borrower)
                pool.reclaim(from: borrower)
                return held
            }
            for id in lent { try table.afterReturn?(id, connection) }
            return (units.values.reduce(0, +), [])
        }
        if units > 0 {
            gate.log.logger.notice(
                "reclaimed the stock of a partition that was given up",
                metadata: ["borrower": "\(borrower)", "units": "\(units)"])
        }
        for id in withheld {
            gate.log.record(
                .report,
                "a former partition may have sold units without reporting them; set the product's stock to sell them",
                ["product": "\(id)", "borrower": "\(borrower)"])
        }
    }
}
