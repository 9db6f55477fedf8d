public import ApusPlacement

extension StockTable {
    /// The `borrower` of the row in `stock_loans` whose `returned` is the home's deficit.
    static let deficitHolder: Int = 0

    /// Returns the migration that creates `stock_loans` and `moved_stock`, which every database with a `StockTable` needs.
    ///
    /// - Parameter group: a migration group that nothing else uses.
    public static func loanMigration(group: String) -> SQLMigration {
        // `moved_stock` has the units of the claims that moves have inserted, minus those that they have deleted.
        SQLMigration(
            "loans", group: group,
            statements: [
                """
                CREATE TABLE stock_loans (
                    product_id TEXT NOT NULL,
                    borrower BIGINT NOT NULL,
                    version BIGINT NOT NULL,
                    lent BIGINT NOT NULL,
                    returned BIGINT NOT NULL,
                    reserved BIGINT NOT NULL,
                    sold BIGINT NOT NULL,
                    is_leaving BIGINT NOT NULL,
                    max_share BIGINT NOT NULL,
                    PRIMARY KEY (product_id, borrower)
                )
                """,
                "CREATE TABLE moved_stock (product_id TEXT PRIMARY KEY, reserved BIGINT NOT NULL, sold BIGINT NOT NULL)",
            ])
    }

    /// Returns the pools of all products by ID, or only that of `product`, from the database of `partition`.
    public func pools(at partition: Int = StockPool.home, of product: String? = nil, _ connection: any SQLConnection)
        throws -> [String:
        StockPool]
    {
        let condition: SQLQuery = if let product { "id = \(product)" } else { "1 = 1" }
        return try Self.pools(at: partition, from: connection.query(poolRows(where: condition).withoutResultLimit))
    }

    /// Returns the pools of those of `products` that exist, by ID, from the database of `partition`.
    public func pools(at partition: Int = StockPool.home, among products: [String], _ connection: any SQLConnection)
        throws -> [String: StockPool]
    {
        try Self.pools(at: partition, from: connection.query(each: products) { poolRows(where: "id = \($0)") }.joined())
    }

    /// Returns those of `products` that have available units in transit or in other partitions.
    func lentProducts(among products: Set<String>, _ connection: any SQLConnection) throws -> Set<String> {
        let condition: SQLQuery =
            products.count <= StockWorkingSet.maxChanged ? "AND product_id IN (\(list: products))" : ""
        return products.intersection(
            try connection.strings(
                "SELECT product_id FROM stock_loans WHERE lent > returned + reserved + sold \(condition)"))
    }

    /// Gives a borrower exactly the units that the home has lent to it. A migration changes the supply in every partition, but
    /// must count only at the home.
    func resetShelvesToLoans(_ connection: any SQLConnection) throws {
        let loans: SQLQuery = "FROM stock_loans AS loans WHERE loans.product_id = \(name).id"
        let moved: SQLQuery = "FROM moved_stock AS moved WHERE moved.product_id = \(name).id"
        let held: SQLQuery = """
            COALESCE((SELECT SUM(loans.lent - loans.returned) \(loans)), 0)
                + COALESCE((SELECT moved.reserved + moved.sold \(moved)), 0) - reserved - sold
            """
        let shelf: SQLQuery = "CASE WHEN \(held) > 0 THEN \(held) ELSE 0 END"
        try connection.execute(each: [
            """
            UPDATE \(name) SET initial = 0, available = 0, reserved = 0, sold = 0
            WHERE (available <> 0 OR reserved <> 0 OR sold <> 0)
                AND NOT EXISTS (SELECT 1 \(loans)) AND NOT EXISTS (SELECT 1 \(moved))
            """,
            """
            UPDATE \(name) SET initial = initial - available + \(shelf), available = \(shelf)
            WHERE id IN (SELECT product_id FROM stock_loans UNION SELECT product_id FROM moved_stock)
                AND available <> \(shelf)
            """,
        ])
    }

    private func poolRows(where condition: SQLQuery) -> SQLQuery {
        """
        SELECT id, available, stock.reserved - COALESCE(moved.reserved, 0), stock.sold - COALESCE(moved.sold, 0),
            loans.borrower, loans.version, loans.lent, loans.returned, loans.reserved, loans.sold, loans.is_leaving,
            loans.max_share
        FROM \(name) AS stock LEFT JOIN moved_stock AS moved ON moved.product_id = id
            LEFT JOIN stock_loans AS loans ON loans.product_id = id
        WHERE \(condition)
        """
    }

    private static func pools(at partition: Int, from rows: some Sequence<SQLRow>) throws -> [String: StockPool] {
        var pools: [String: StockPool] = [:]
        for row in rows {
            let id: String = try row.decode(at: 0)
            var pool = pools.removeValue(forKey: id) ?? StockPool(at: partition)
            pool.available = try row.decode(at: 1)
            pool.reserved = try row.decode(at: 2)
            pool.sold = try row.decode(at: 3)
            if row.values[4] == .integer(Int64(deficitHolder)) {
                pool.deficit = try row.decode(at: 7)
            } else if row.values[4] != .null {
                var report = StockPool.Report()
                report.version = try row.decode(at: 5)
                report.returned = try row.decode(at: 7)
                report.reserved = try row.decode(at: 8)
                report.sold = try row.decode(at: 9)
                report.isLeaving = try row.decode(at: 10, as: Int64.self) != 0
                pool.restore(report, lent: try row.decode(at: 6), of: try row.decode(at: 4))
                pool.maxShare = try row.decode(at: 11)
            }
            pools[id] = pool
        }
        return pools
    }

    /// Calls `body` with the pool of each product, and stores its changes of the shelf, the deficit and the loan of one borrower.
    ///
    /// - Returns: the results of `body` by product, except those that are nil.
    func updatePools<Value>(
        of products: [String], at partition: Int, borrower: Int, _ connection: any SQLConnection,
        _ body: (String, inout StockPool) throws -> Value?
    ) throws -> [String: Value] {
        var results: [String: Value] = [:]
        var shelves: [SQLQuery] = []
        var loans: [SQLQuery] = []
        for (id, stored) in try pools(at: partition, among: products, connection) {
            var pool = stored
            results[id] = try body(id, &pool)
            guard pool != stored else { continue }
            let available = pool.available - stored.available
            let reserved = pool.reserved - stored.reserved
            if available != 0 || reserved != 0 {
                shelves.append(
                    """
                    UPDATE \(name) SET available = available + \(available), reserved = reserved + \(reserved),
                        initial = initial + \(available + reserved) WHERE id = \(id)
                    """)
            }
            if pool.deficit != stored.deficit { loans += Self.statements(storing: pool.deficit, of: id) }
            guard let report = pool.reports[borrower] else { continue }
            if pool.progress(of: borrower) > stored.progress(of: borrower) {
                gate?.note(StockGate.Mark(productID: id, borrower: borrower, progress: pool.progress(of: borrower)))
            }
            loans.append(
                """
                INSERT INTO stock_loans (product_id, borrower, version, lent, returned, reserved, sold, is_leaving, max_share)
                VALUES (\(id), \(borrower), \(report.version), \(pool.lent(to: borrower)), \(report.returned),
                    \(report.reserved), \(report.sold), \(report.isLeaving ? 1 : 0), \(pool.maxShare))
                ON CONFLICT (product_id, borrower) DO UPDATE SET version = excluded.version, lent = excluded.lent,
                    returned = excluded.returned, reserved = excluded.reserved, sold = excluded.sold,
                    is_leaving = excluded.is_leaving, max_share = excluded.max_share
                """)
        }
        try connection.execute(each: shelves + loans)
        return results
    }

    private static func statements(storing deficit: Int64, of product: String) -> [SQLQuery] {
        let deletion: SQLQuery = "DELETE FROM stock_loans WHERE product_id = \(product) AND borrower = \(deficitHolder)"
        let insertion: SQLQuery = """
            INSERT INTO stock_loans (product_id, borrower, version, lent, returned, reserved, sold, is_leaving, max_share)
            VALUES (\(product), \(deficitHolder), 0, 0, \(deficit), 0, 0, 0, 0)
            """
        return deficit > 0 ? [deletion, insertion] : [deletion]
    }
}

extension StockPool {
    /// The units that are available in all partitions, according to the latest reports to the home. It is never negative.
    public var totalAvailable: Int64 { max(0, available + availableElsewhere - deficit) }

    /// The units that are reserved or sold beyond the supply, according to the latest reports to the home.
    public var oversold: Int64 { max(0, deficit - available - availableElsewhere) }
}
