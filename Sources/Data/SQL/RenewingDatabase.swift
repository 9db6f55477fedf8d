/// A database that runs the renewals of leases without queueing them behind other transactions.
package protocol RenewingDatabase: Sendable {
    /// Runs a brief write that only moves the expiry of a lease. It is durable, but need not be serializable.
    ///
    /// PostgreSQL runs it beside all other writers. SQLite runs it before its next commit, and ignores cancellation meanwhile,
    /// because nobody can take a claim over while the one writer is busy.
    ///
    /// - Throws: as `SQLDatabase.transaction`.
    func renewal<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T
}

extension SQLDatabase {
    /// Runs a `RenewingDatabase.renewal`, or an ordinary transaction in a database that has none.
    package func runRenewal<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T
    {
        guard let renewing = self as? any RenewingDatabase else { return try await transaction(body) }
        return try await renewing.renewal(body)
    }
}
