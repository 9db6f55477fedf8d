import ApusApp

extension OrderStore {
    static let refundMigration = SQLMigration(
        "refunds", group: "order-refund",
        statements: [
            """
            CREATE TABLE refunds (
                order_id TEXT PRIMARY KEY, reason TEXT, requested_by TEXT NOT NULL, requested_at BIGINT NOT NULL,
                ended_at BIGINT)
            """,
            "CREATE INDEX refunds_open ON refunds (order_id) WHERE ended_at IS NULL",
        ])

    static let restockMigration = SQLMigration(
        "restock", group: "order-restock",
        statements: ["ALTER TABLE refunds ADD COLUMN restock BIGINT NOT NULL DEFAULT 1"])

    /// Stores a refund, and returns false if the order already has one. The caller must enqueue its `Refund.job`.
    ///
    /// - Throws: `Problem` 404, or 409 `order-pending` or `order-cancelled`.
    static func insertRefund(_ request: Refund.Request, at now: Int64, in connection: any SQLConnection) throws -> Bool
    {
        let id: String = request.order.id
        guard try connection.query("SELECT 1 FROM refunds WHERE order_id = \(id)").isEmpty else { return false }
        guard let order = try find(id, in: connection)?.order else { throw OrderService.unknownOrder }
        guard order.status != .pending else {
            throw Problem(
                "order-pending", status: 409, title: "Order Pending",
                detail: "The order is still pending. It can be refunded once it is confirmed.")
        }
        guard order.status != .cancelled else {
            throw Problem(
                "order-cancelled", status: 409, title: "Order Cancelled",
                detail: "The order was cancelled, so there is nothing to refund.")
        }
        try connection.execute(
            """
            INSERT INTO refunds (order_id, reason, requested_by, requested_at, restock)
            VALUES (\(id), \(request.reason), \(request.requestedBy), \(now), \(request.restock == false ? 0 : 1))
            """)
        return true
    }

    /// Returns nil unless the order has a refund that has not ended.
    func openRefund(of id: String) async throws -> (order: Order, reason: String?, restock: Bool)? {
        // A transaction reads from the primary, and a replica might not have the row yet.
        try await database.transaction { connection in
            let query: SQLQuery = "SELECT reason, restock FROM refunds WHERE order_id = \(id) AND ended_at IS NULL"
            guard let row = try connection.queryOne(query), let order = try Self.find(id, in: connection)?.order else {
                return nil
            }
            return (order, try row.decode("reason", as: String?.self), Refund.restocks(row))
        }
    }

    /// Cancels an order whose money and goods have been returned. Returns false if that has been done before.
    static func endRefund(of id: String, reason: String, at now: Int64, in connection: any SQLConnection) throws -> Bool
    {
        try connection.execute("UPDATE refunds SET ended_at = \(now) WHERE order_id = \(id) AND ended_at IS NULL")
        let changed: Int = try connection.execute(
            """
            UPDATE orders SET status = 'cancelled', reason = \(reason), ended_at = \(now)
            WHERE id = \(id) AND status = 'confirmed'
            """)
        return changed == 1
    }
}
