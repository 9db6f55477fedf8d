/// A database that can take part in a two-phase commit. PostgreSQL can; SQLite cannot.
///
/// A prepared transaction has done its work and can no longer fail. It keeps its locks, even across a crash of the
/// server, until it is committed or rolled back by name.
public protocol PreparingDatabase: SQLDatabase {
    /// Checks that the server is set up to prepare transactions.
    ///
    /// - Returns: an identifier of this database, which stays the same after a restart or a failover.
    /// - Throws: `SQLError`: `cannotPrepare`, with the setting to change; or as `read`.
    func preparingIdentity() async throws -> String

    /// Runs `body` as `transaction` does, and prepares it instead of committing it.
    ///
    /// - Parameter name: unique on the server: 1 to 199 ASCII letters, digits and `_-.:`.
    /// - Throws: as `transaction`. After `outcomeUnknown` it may be prepared, or become so later.
    func prepare<T: Sendable>(
        as name: String, _ body: @escaping @Sendable (any SQLConnection) throws -> T
    ) async throws -> T

    /// Commits a prepared transaction. Never waits behind calls that wait for locks.
    ///
    /// - Returns: false if there is none of that name.
    /// - Throws: `SQLError` or `CancellationError`. It may have taken effect, and may be repeated.
    @discardableResult func commitPrepared(_ name: String) async throws -> Bool

    /// Rolls back a prepared transaction, with the result and errors of `commitPrepared`.
    @discardableResult func rollBackPrepared(_ name: String) async throws -> Bool

    /// The names of this database's prepared transactions that begin with `prefix`, oldest first.
    func preparedTransactions(prefix: String) async throws -> [String]
}

extension SQLError.Code {
    /// The engine has no prepared transactions, or the server has them turned off.
    package static let cannotPrepare = Self(rawValue: "cannotPrepare")
}
