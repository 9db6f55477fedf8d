/// The claims that wait for units which others have reserved and may still release.
///
/// Each product has a queue, sorted by the IDs of the claims. A claim cannot take the units for which earlier claims wait.
public struct StockQueue {
    /// The limits of the queues.
    public struct Settings: Hashable, Sendable {
        let maxLength: Int64
        let timeout: Int64

        /// Creates the limits.
        ///
        /// - Parameters:
        ///   - maxLength: the maximum number of claims in the queue of one product. With 0, no claim waits.
        ///   - timeout: the milliseconds for which a claim keeps its position.
        public init(maxLength: Int64, timeout: Int64) {
            self.maxLength = maxLength
            self.timeout = timeout
        }
    }

    struct Entry: Sendable {
        let productID: String
        let claimID: String
        let quantity: Int64
        let expiresAt: Int64
    }

    /// Returns the migration that creates the table `stock_line`, which every database with a `StockTable` needs.
    public static func migration(group: String) -> SQLMigration {
        // Released data fixes the names. `order_id` is the ID of the claim.
        SQLMigration(
            "stock line", group: group,
            statements: [
                """
                CREATE TABLE stock_line (
                    product_id TEXT NOT NULL,
                    order_id TEXT NOT NULL,
                    quantity BIGINT NOT NULL CHECK (quantity > 0),
                    expires_at BIGINT NOT NULL,
                    PRIMARY KEY (product_id, order_id)
                )
                """,
                "CREATE INDEX stock_line_by_order ON stock_line (order_id)",
            ])
    }

    private let connection: any SQLConnection
    /// The claims that have left, but whose rows are not deleted yet.
    private var leaving: [String] = []

    init(_ connection: any SQLConnection) { self.connection = connection }

    /// Returns the claims ahead of one and the units that they wait for, or nil if the product has no queue.
    ///
    /// - Parameters:
    ///   - claimID: nil comes after all queued claims.
    ///   - now: milliseconds since 1970.
    mutating func ahead(
        of claimID: String?, for productID: String, now: Int64
    ) throws -> (claims: Int64, units: Int64)? {
        try save()
        let before: SQLQuery = claimID.map { "AND order_id < \($0)" } ?? ""
        let row = try connection.query(
            """
            SELECT COUNT(*), CAST(COALESCE(SUM(quantity), 0) AS BIGINT),
                (SELECT MIN(order_id) FROM stock_line WHERE product_id = \(productID))
            FROM stock_line WHERE product_id = \(productID) \(before) AND expires_at > \(now)
            """)[0]
        return row.values[2] == .null ? nil : (try row.decode(at: 0), try row.decode(at: 1))
    }

    /// Returns the claim's position, from 1, or nil if the queue is full or the claim has timed out.
    mutating func join(
        _ claimID: String, for shortage: StockError.Shortage, within limits: Settings, now: Int64
    ) throws -> Int64? {
        guard shortage.claimsAhead < limits.maxLength else { return nil }
        try save()
        // The timeout starts when the claim joins its first queue.
        let known: Int64?? = try connection.queryValue(
            "SELECT MIN(expires_at) FROM stock_line WHERE order_id = \(claimID)")
        let end: Int64 = min(known.flatMap(\.self) ?? .max, now + limits.timeout)
        // A clock that was set back must not prolong the wait.
        if case let stored?? = known, stored > end {
            try connection.execute("UPDATE stock_line SET expires_at = \(end) WHERE order_id = \(claimID)")
        }
        guard end > now else { return nil }
        try insert([
            Entry(productID: shortage.productID, claimID: claimID, quantity: shortage.requested, expiresAt: end)
        ])
        return shortage.claimsAhead + 1
    }

    func entries(of claimIDs: [String]) throws -> [Entry] {
        try connection.query(each: claimIDs) {
            "SELECT product_id, order_id, quantity, expires_at FROM stock_line WHERE order_id = \($0)"
        }.joined().map {
            try Entry(
                productID: $0.decode(at: 0), claimID: $0.decode(at: 1), quantity: $0.decode(at: 2),
                expiresAt: $0.decode(at: 3))
        }
    }

    func insert(_ entries: [Entry]) throws {
        try connection.execute(each: entries) {
            """
            INSERT INTO stock_line (product_id, order_id, quantity, expires_at)
            VALUES (\($0.productID), \($0.claimID), \($0.quantity), \($0.expiresAt))
            ON CONFLICT (product_id, order_id) DO NOTHING
            """
        }
    }

    /// Removes a claim from all queues, which the database sees after `save`.
    mutating func leave(_ claimID: String) { leaving.append(claimID) }

    mutating func save() throws {
        try connection.execute(each: leaving) { "DELETE FROM stock_line WHERE order_id = \($0)" }
        leaving = []
    }
}
