import ApusApp

/// The statements of retention. Times are milliseconds since 1970.
extension OrderStore {
    /// Returns nil if this database has neither the order nor its draft. See `OrderRPC.status`.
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

    /// Removes the sagas and the queue positions of orders. During a resharding it does nothing, and returns false.
    func removeRecords(of ids: [String], refunded: Set<String>) async throws -> Bool {
        let sagas: [String] = ids + ids.filter(refunded.contains).map(RefundSaga.id(of:))
        return try await database.transaction { connection in
            guard !isMoving else { return false }
            try connection.execute(each: sagas) { "DELETE FROM apus_sagas WHERE id = \($0)" }
            try connection.execute(each: ids) { "DELETE FROM order_places WHERE order_id = \($0)" }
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
