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

    /// Stores a refund and its saga in one commit, and returns false if the order already has one.
    ///
    /// - Throws: `Problem` 404, or 409 `order-pending` or `order-cancelled`.
    func beginRefund(_ request: Refund.Request, with coordinator: SagaCoordinator, at now: Int64) async throws -> Bool {
        defer { coordinator.wake() }
        let id: String = request.order.id
        return try await database.transaction { connection in
            guard try connection.query("SELECT 1 FROM refunds WHERE order_id = \(id)").isEmpty else { return false }
            guard let order = try Self.find(id, in: connection)?.order else { throw OrderService.unknownOrder }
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
            let restocks: Bool = request.restock != false
            try connection.execute(
                """
                INSERT INTO refunds (order_id, reason, requested_by, requested_at, restock)
                VALUES (\(id), \(request.reason), \(request.requestedBy), \(now), \(restocks ? 1 : 0))
                """)
            try RefundSaga.enqueue(for: order, restocks: restocks, with: coordinator, in: connection)
            return true
        }
    }

    func refundReason(of id: String) async throws -> String? {
        // A transaction reads from the primary, and a replica might not have the row yet.
        try await database.transaction {
            try $0.queryOne("SELECT reason FROM refunds WHERE order_id = \(id)")?.decode(at: 0, as: String?.self)
        }
    }

    /// Cancels an order whose refund has made all its calls.
    static func endRefund(_ ending: Ending, reason: String, in connection: any SQLConnection) throws {
        try connection.execute("UPDATE refunds SET ended_at = \(ending.time) WHERE order_id = \(ending.id)")
        try end([ending], as: .cancelled, isRefund: true, in: connection) {
            """
            UPDATE orders SET status = 'cancelled', reason = \(reason), ended_at = \($0.time)
            WHERE id = \($0.id) AND status = 'confirmed' RETURNING user_id, total, currency, reason
            """
        }
    }

    /// Deletes the refund sagas of orders that leave a partition. A move copies only rows with the order's own ID, so the
    /// target starts them again in `resumeMovedRefunds`.
    @Sendable static func deleteRefundSagas(of ids: [SQLValue], in connection: any SQLConnection) throws {
        try connection.execute(each: ids.compactMap(String.decode)) {
            "DELETE FROM apus_sagas WHERE id = \(RefundSaga.id(of: $0))"
        }
    }

    /// Starts a saga for each open refund that has arrived from another partition.
    func resumeMovedRefunds(with coordinator: SagaCoordinator) async throws {
        guard let partition else { return }
        for id in try await database.query("SELECT order_id FROM refunds WHERE ended_at IS NULL", as: String.self) {
            guard try await coordinator.status(of: RefundSaga.id(of: id)) == nil, let order = try await order(id),
                let pass = try? await partition.enter(order.userID)
            else { continue }
            defer { pass.end() }
            try await database.transaction { connection in
                // The row above may have been an outdated copy, because it was read without a pass.
                let open: SQLQuery = "SELECT restock FROM refunds WHERE order_id = \(id) AND ended_at IS NULL"
                guard let row = try connection.queryOne(open) else { return }
                try RefundSaga.enqueue(for: order, restocks: Refund.restocks(row), with: coordinator, in: connection)
            }
            coordinator.wake()
        }
    }
}
