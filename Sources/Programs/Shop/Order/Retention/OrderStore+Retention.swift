import ApusApp

/// The statements of retention. Times are milliseconds since 1970.
extension OrderStore {
    /// Returns the result of `OrderRPC.status`.
    func status(of id: String) async throws -> Order.Status {
        // A read could go to a replica that is behind.
        try await database.transaction { connection in
            guard try connection.query("SELECT 1 FROM order_drafts WHERE order_id = \(id)").isEmpty else {
                return .pending
            }
            return try connection.queryValue("SELECT status FROM orders WHERE id = \(id)") ?? .cancelled
        }
    }

    /// Removes the queue positions of orders.
    func removePlaces(of ids: [String]) async throws {
        try await database.transaction { connection in
            _ = try connection.execute(each: ids) { "DELETE FROM order_places WHERE order_id = \($0)" }
        }
    }

    func removeUnpaid(notedBefore cutoff: Int64) async throws {
        let query: SQLQuery = """
            SELECT user_id, order_id FROM unpaid_orders WHERE noted_at < \(cutoff) LIMIT \(WorkingRecords.maxLines)
            """
        // The search has no index, so it must not hold the write lock.
        while case let rows = try await database.read({ try $0.query(query) }), !rows.isEmpty {
            try await database.transaction { connection in
                try connection.execute(each: rows) {
                    "DELETE FROM unpaid_orders WHERE user_id = \($0.values[0]) AND order_id = \($0.values[1])"
                }
            }
            if rows.count < WorkingRecords.maxLines { return }
        }
    }
}
