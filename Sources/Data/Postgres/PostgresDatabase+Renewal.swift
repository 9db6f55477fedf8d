package import ApusSQL

extension PostgresDatabase: RenewingDatabase {
    /// A renewal that meets a locked table returns its connection, and a frozen process loses its row locks.
    private static let renewalSettings: SQLQuery = """
        SELECT set_config('lock_timeout', '250', true), set_config('idle_in_transaction_session_timeout', '3000', true)
        """

    package func renewal<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        guard !pool.isClosed else { throw PostgresPool.closed }
        // Without a budget, `endings` has connections that no body can take.
        let reserved: PostgresPool? = pool.target.settings.connections.map { _ in
            PostgresPool(pool.target, role: .reserved)
        }
        defer { reserved?.close() }
        return try await (reserved ?? endings).run(.init(lane: .open, writes: true, isReadCommitted: true)) { session in
            try PostgresConnection.lend(session) { connection in
                try connection.execute(each: [Self.renewalSettings])
                return try body(connection)
            }
        }
    }
}
