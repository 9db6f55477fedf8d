import ApusApp

/// The statements of retention. Times are milliseconds since 1970.
extension OrderStore {
    /// Returns nil if this database has neither the order nor its draft. See `OrderManager.status`.
    func status(of id: String) async throws -> Order.Status? {
        // A read could go to a replica that is behind.
        try await database.transaction { connection in
            let open: [SQLRow] = try connection.query(
                """
                SELECT 1 FROM order_drafts WHERE order_id = \(id) UNION ALL
                SELECT 1 FROM apus_sagas WHERE id = \(id) AND ended_at_ms IS NULL
                """)
            guard open.isEmpty else { return .pending }
            return try connection.queryValue("SELECT status FROM orders WHERE id = \(id)", as: Order.Status.self)
        }
    }

    func expiredOrders(among ids: [String], endedBefore cutoff: Int64) async throws -> [ExpiredOrder] {
        let found: [[SQLRow]] = try await database.read { connection in
            try connection.query(each: ids) {
                """
                SELECT product_id, quantity, orders.user_id, orders.status, orders.total, orders.reason, saga.phase,
                    refunds.ended_at, refunds.restock
                FROM orders JOIN order_lines ON order_lines.order_id = orders.id
                    LEFT JOIN apus_sagas AS saga ON saga.id = orders.id LEFT JOIN refunds ON refunds.order_id = orders.id
                WHERE orders.id = \($0) AND orders.status <> 'pending' AND orders.ended_at < \(cutoff)
                    AND (saga.id IS NULL OR saga.ended_at_ms IS NOT NULL)
                    AND (refunds.order_id IS NULL OR (refunds.ended_at < \(cutoff) AND orders.status = 'cancelled'))
                """
            }
        }
        return try zip(ids, found).compactMap { id, rows -> ExpiredOrder? in
            guard let row = rows.first else { return nil }
            let isDuplicate: Bool = try row.decode(at: 5, as: String?.self)?.hasPrefix(Refund.reasonPrefix) == true
            var order: ExpiredOrder = try ExpiredOrder(
                id: id, userID: row.decode(at: 2), isConfirmed: row.values[3] == .text("confirmed"),
                isRefunded: isDuplicate || row.values[7] != .null, restocks: Refund.restocks(row),
                total: row.decode(at: 4),
                sagaPhase: row.decode(at: 6, as: String?.self))
            for line in rows { order.quantities[try line.decode(at: 0), default: 0].add(try line.decode(at: 1)) }
            return order
        }
    }

    /// Removes the sagas and the queue positions of orders. During a resharding it does nothing, and returns false.
    func removeRecords(of orders: [ExpiredOrder]) async throws -> Bool {
        let sagas: [String] = orders.map(\.id) + orders.filter(\.isRefunded).map { RefundSaga.id(of: $0.id) }
        return try await database.transaction { connection in
            guard !isMoving else { return false }
            try connection.execute(each: sagas) { "DELETE FROM apus_sagas WHERE id = \($0)" }
            try connection.execute(each: orders) { "DELETE FROM order_places WHERE order_id = \($0.id)" }
            return true
        }
    }

    func removeUnpaid(notedBefore cutoff: Int64) async throws {
        let query: SQLQuery = """
            SELECT user_id, order_id FROM unpaid_orders WHERE noted_at < \(cutoff) LIMIT \(WorkingRecords.maxLines)
            """
        // The search has no index, so it must not hold the write lock.
        while !isMoving, case let rows = try await database.read({ try $0.query(query) }), !rows.isEmpty {
            try await database.transaction { connection in
                try connection.execute(each: rows) {
                    "DELETE FROM unpaid_orders WHERE user_id = \($0.values[0]) AND order_id = \($0.values[1])"
                }
            }
            if rows.count < WorkingRecords.maxLines { return }
        }
    }
}
