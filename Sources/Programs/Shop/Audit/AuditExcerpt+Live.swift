import ApusApp

/// Reads each service's records of some orders, for `LiveAuditor` and `OrderRetention`.
extension AuditExcerpt {
    static let maxExcerpt = 2_048

    /// Returns those of `ids` that have ended, with their sagas and refunds. Each shared Idempotency-Key is in `damages`.
    ///
    /// - Parameter cutoff: also leaves out the orders and refunds that had not ended by this time, in milliseconds since 1970.
    static func endedOrders(of ids: [String], before cutoff: Int64? = nil, in database: any SQLDatabase) async throws
        -> AuditExcerpt
    {
        let old: SQLQuery =
            cutoff.map { "AND orders.ended_at < \($0) AND (refunds.order_id IS NULL OR refunds.ended_at < \($0))" }
            ?? ""
        let rows = try await rows(of: ids, in: database) {
            """
            SELECT id, orders.user_id, status, orders.total, currency, product_id, quantity,
                (SELECT CASE WHEN twin.idempotency_key = orders.idempotency_key THEN twin.id END FROM orders AS twin
                    WHERE twin.user_id = orders.user_id AND twin.idempotency_key >= orders.idempotency_key
                    AND twin.id <> orders.id ORDER BY twin.idempotency_key LIMIT 1) AS twin_id,
                \(sagaPhase), refunds.order_id, refunds.ended_at, \(hasRefundJob),
                refunds.restock, orders.reason
            FROM orders LEFT JOIN order_lines ON order_lines.order_id = id LEFT JOIN refunds ON refunds.order_id = id
            WHERE id = \($0) AND status <> 'pending' \(old)
            """
        }
        var excerpt = AuditExcerpt()
        for row in rows {
            let id: String = try row.decode(at: 0)
            if excerpt.orders.last?.id != id {
                excerpt.orders.append(
                    try Order(
                        id: id, userID: row.decode(at: 1), status: row.decode(at: 2), total: row.decode(at: 3),
                        currency: row.decode(at: 4), idempotencyKey: nil, lineTotal: 0, quantities: [:],
                        isDuplicate: row.decode(at: 13, as: String?.self)?.hasPrefix(Refund.duplicateReason) == true))
                if let twin: String = try row.decode(at: 7) {
                    excerpt.damages.add("order \(id)", "has the same Idempotency-Key as order \(twin)")
                }
                if let phase: String = try row.decode(at: 8) { excerpt.sagas.append(Saga(id: id, phase: phase)) }
                excerpt.refunds[id] = RefundState(row, at: 9)
            }
            if let product: String = try row.decode(at: 5) {
                excerpt.orders[excerpt.orders.count - 1].quantities[product, default: 0].add(try row.decode(at: 6))
            }
        }
        return excerpt
    }

    static func reservations(of ids: [String], in database: any SQLDatabase) async throws -> [Reservation] {
        let rows = try await rows(of: ids, in: database) {
            """
            SELECT reservations.order_id, state, NULL AS user_id, product_id, quantity
            FROM reservations LEFT JOIN reservation_lines USING (order_id) WHERE reservations.order_id = \($0)
            """
        }
        return try WorkingRecords.records(in: rows)
    }

    static func ledger(of ids: [String], in database: any SQLDatabase) async throws -> [LedgerEntry] {
        try await rows(of: ids, in: database) {
            "SELECT order_id, amount, currency FROM ledger WHERE order_id = \($0)"
        }.map { try LedgerEntry(orderID: $0.decode(at: 0), amount: $0.decode(at: 1), currency: $0.decode(at: 2)) }
    }

    /// Returns the rows of all IDs, in the order of the IDs. Throws `Problem` 422 for too many or invalid IDs.
    private static func rows(
        of ids: [String], in database: any SQLDatabase, _ query: @escaping @Sendable (String) -> SQLQuery
    ) async throws -> [SQLRow] {
        guard ids.count <= maxExcerpt, ids.allSatisfy(Identifiers.isRecordID) else {
            throw FieldErrors.fail("ids", "must be at most \(maxExcerpt) identifiers")
        }
        return Array(try await database.read { try $0.query(each: ids, query) }.joined())
    }
}
