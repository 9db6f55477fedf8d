import ApusSQL

/// The orders that wait for pieces which others have reserved and may yet give back, inside one transaction.
///
/// The line of a product is in the order of the orders' IDs, which is that of their acceptance. A piece that comes back belongs to
/// the first in line: nobody behind may take it.
struct StockLine {
    struct Terms: Hashable, Sendable {
        /// The most orders in the line of one product.
        let maxLength: Int64
        /// How long an order keeps its place, in milliseconds.
        let patience: Int64
    }

    /// A group of its own, so that the release before still starts on this data.
    static let migration = SQLMigration(
        "stock line", group: "inventory-line",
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

    private let connection: any SQLConnection
    /// The orders that have left, but whose rows are not deleted yet.
    private var leaving: [String] = []

    init(_ connection: any SQLConnection) {
        self.connection = connection
    }

    /// Returns the orders ahead of one and the pieces that they wait for, or nil if the product has no line.
    ///
    /// - Parameters:
    ///   - orderID: nil stands behind everybody.
    ///   - now: milliseconds since 1970.
    mutating func ahead(
        of orderID: String?, for productID: String, now: Int64
    ) throws -> (orders: Int64, pieces: Int64)? {
        try save()
        let before: SQLQuery = orderID.map { "AND order_id < \($0)" } ?? ""
        let row = try connection.query(
            """
            SELECT COUNT(*), CAST(COALESCE(SUM(quantity), 0) AS BIGINT),
                (SELECT MIN(order_id) FROM stock_line WHERE product_id = \(productID))
            FROM stock_line WHERE product_id = \(productID) \(before) AND expires_at > \(now)
            """)[0]
        return row.values[2] == .null ? nil : (try row.decode(at: 0), try row.decode(at: 1))
    }

    /// - Returns: the order's place, from 1; nil when too many are ahead of it or its time is up.
    mutating func join(
        _ orderID: String, for shortage: ReservationOutcome.Shortage, on terms: Terms, now: Int64
    ) throws -> Int64? {
        guard shortage.ordersAhead < terms.maxLength else { return nil }
        try save()
        // Its time runs from its first wait, for whichever product.
        let known: Int64?? = try connection.queryValue(
            "SELECT MIN(expires_at) FROM stock_line WHERE order_id = \(orderID)")
        let end = known.flatMap(\.self) ?? now + terms.patience
        guard end > now else { return nil }
        try connection.execute(each: [
            """
            INSERT INTO stock_line (product_id, order_id, quantity, expires_at)
            VALUES (\(shortage.productID), \(orderID), \(shortage.requested), \(end))
            ON CONFLICT (product_id, order_id) DO NOTHING
            """
        ])
        return shortage.ordersAhead + 1
    }

    /// Removes an order from all lines, which the database sees after `save`.
    mutating func leave(_ orderID: String) { leaving.append(orderID) }

    mutating func save() throws {
        try connection.execute(each: leaving) { "DELETE FROM stock_line WHERE order_id = \($0)" }
        leaving = []
    }
}
