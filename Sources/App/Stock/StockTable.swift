/// An application's table of products with a limited number of units, such as seats or quotas. A database has at most one.
///
/// It needs the primary key `id TEXT`, and the `BIGINT` columns `available`, `reserved`, `sold` and their sum `initial`.
public struct StockTable: Sendable {
    /// Runs with a product's ID in each transaction that makes its units available again. It may change the product's counters.
    public var afterReturn: (@Sendable (String, any SQLConnection) throws -> Void)?
    let name: SQLQuery
    /// True in the home partition, where a shortage must take the units of other partitions into account.
    var isLender: Bool = false
    /// Nil except in a borrower, where each batch adds its products to it.
    var workingSet: StockWorkingSet?
    /// Nil except in `StockBorrower.table` and `StockRecall.table`.
    var gate: StockGate?

    /// Describes an existing table.
    ///
    /// - Parameter name: a plain SQL identifier. With any other text, statements throw `SQLError`.
    public init(_ name: String) {
        self.name = "\(raw: name)"
    }

    /// Adjusts the counters for claims that a resharding inserts (`isArrival`) or deletes, without changing the totals.
    ///
    /// - Throws: `SQLError` with `unavailable` if a product has not reached this partition yet.
    public func countMoved(
        reserved: [StockClaim.Line], sold: [StockClaim.Line], isArrival: Bool, _ connection: any SQLConnection
    ) throws {
        let sign: Int64 = isArrival ? 1 : -1
        var changes: [String: (reserved: Int64, sold: Int64)] = [:]
        for line in reserved { changes[line.productID, default: (0, 0)].reserved += sign * line.quantity }
        for line in sold { changes[line.productID, default: (0, 0)].sold += sign * line.quantity }
        for (id, change) in changes {
            let count = try connection.execute(
                """
                UPDATE \(name) SET reserved = reserved + \(change.reserved), sold = sold + \(change.sold),
                    initial = initial + \(change.reserved + change.sold) WHERE id = \(id)
                """)
            guard count == 1 else {
                throw SQLError(.unavailable, "the product \(id) has not reached this partition yet")
            }
        }
        try connection.execute(each: changes) {
            """
            INSERT INTO moved_stock (product_id, reserved, sold) VALUES (\($0.key), \($0.value.reserved), \($0.value.sold))
            ON CONFLICT (product_id) DO UPDATE
            SET reserved = moved_stock.reserved + excluded.reserved, sold = moved_stock.sold + excluded.sold
            """
        }
    }
}
