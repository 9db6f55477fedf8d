/// A relational database, through which services, sagas and the outbox write.
///
/// All engines give the same guarantees, which `SQLConformance` checks: transactions are serializable, a commit
/// survives a crash of the process or the machine, and a body that throws changes nothing.
public protocol SQLDatabase: Sendable {
    /// Runs `body` on one consistent snapshot of committed data. A write in it throws `readOnly`.
    ///
    /// `body` may run again, so it must have no other effects. That happens when the connection to a server breaks, or when a
    /// read with which it shares a connection fails or is slow.
    ///
    /// - Throws: what `body` throws, `SQLError`, or `CancellationError`.
    func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T

    /// Runs `body` as one serializable transaction, durable once this returns and rolled back when `body` throws.
    ///
    /// `body` runs off the cooperative pool. It may run again after a rollback (a failed group commit or a
    /// serialization conflict), so it must have no effects outside the connection. Once it has started, cancellation
    /// either rolls it back or has no effect, so the outcome is never in doubt.
    ///
    /// - Throws: what `body` throws, `SQLError`, or `CancellationError`.
    func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T

    /// Runs one short statement as a `read`. Concurrent calls share a round trip to the server.
    func query(_ query: SQLQuery) async throws -> [SQLRow]

    /// Runs one short statement as a `transaction`. Concurrent calls share a round trip and a commit.
    ///
    /// - Returns: the number of rows that it inserted, updated or deleted.
    @discardableResult func execute(_ query: SQLQuery) async throws -> Int

    /// Applies those of `migrations` that the database does not have yet, in order, all in one transaction.
    ///
    /// Several processes may do this at the same moment: one migrates and the others find it done. The database may have compatible
    /// migrations that are not among `migrations`. On PostgreSQL, a concurrent index divides the transaction in two,
    /// and so does the use of a value that an earlier one of these migrations adds to a new enum type.
    ///
    /// - Throws: `SQLError`: `unknownMigration`, `migrationOrder`, `editedMigration`, or what a migration throws.
    func migrate(_ migrations: [SQLMigration]) async throws
}

extension SQLDatabase {
    public func query(_ query: SQLQuery) async throws -> [SQLRow] {
        try await read { try $0.query(query) }
    }

    @discardableResult public func execute(_ query: SQLQuery) async throws -> Int {
        try await transaction { try $0.execute(query) }
    }

    /// Runs one statement like `query`, and returns its only row, or nil if there is none.
    ///
    /// - Throws: `SQLError`, which is `misuse` if there are several rows.
    public func queryOne(_ query: SQLQuery) async throws -> SQLRow? {
        try await self.query(query).onlyRow(of: query)
    }

    /// Runs one statement like `queryOne`, and returns the first column of its row.
    public func queryValue<T: SQLDecodable>(_ query: SQLQuery, as type: T.Type = T.self) async throws -> T? {
        try await queryOne(query)?.decode(at: 0)
    }
}

/// The connection of one read or transaction, valid only until the body ends.
///
/// It is synchronous so that no network call can be awaited while a transaction is open. As in PostgreSQL, after a
/// statement fails, every later one throws `transactionFailed` and the transaction is rolled back. Let the error
/// propagate, or use `INSERT … ON CONFLICT DO NOTHING` and check the count.
public protocol SQLConnection {
    /// The rows that the statement yields (`SELECT`, or `… RETURNING`).
    ///
    /// - Throws: `SQLError`, which is `resultTooLarge` if they exceed the `maxResultBytes` of the database's settings.
    func query(_ query: SQLQuery) throws -> [SQLRow]

    /// The number of rows inserted, updated or deleted by the statement itself (not by its triggers).
    @discardableResult func execute(_ query: SQLQuery) throws -> Int

    /// Returns the rows of each statement, as if they ran one after the other. Statements with the same text are fastest: PostgreSQL
    /// gets them as one statement over arrays where it can, and in one round trip otherwise. Their rows count
    /// together toward `maxResultBytes`.
    func query(each queries: [SQLQuery]) throws -> [[SQLRow]]

    /// Runs statements like `query(each:)`, without a result.
    ///
    /// PostgreSQL gets them with its next round trip, so an error may be thrown by a later statement, or by the transaction.
    func execute(each queries: [SQLQuery]) throws

    /// Inserts many rows in the engine's fastest way: `COPY` on PostgreSQL.
    ///
    /// - Throws: `SQLError`: as an `INSERT`; `misuse` for a name that is no identifier, or a row without a value for each column.
    func insert(_ rows: [[SQLValue]], into table: String, columns: [String]) throws
}

extension SQLConnection {
    public func query(each queries: [SQLQuery]) throws -> [[SQLRow]] {
        try queries.map(query)
    }

    public func execute(each queries: [SQLQuery]) throws {
        for query in queries { try execute(query) }
    }

    /// Returns the rows of a statement for each item. See `query(each:)`.
    @inlinable
    public func query<Items: Sequence>(
        each items: Items, _ statement: (Items.Element) throws -> SQLQuery
    ) throws -> [[SQLRow]] {
        try query(each: items.map(statement))
    }

    /// Runs a statement for each item. See `execute(each:)`.
    @inlinable
    public func execute<Items: Sequence>(each items: Items, _ statement: (Items.Element) throws -> SQLQuery) throws {
        try execute(each: items.map(statement))
    }

    /// Runs writes without a `RETURNING` like `query(each:)`, and returns for each whether it has changed a row.
    package func update(each queries: [SQLQuery]) throws -> [Bool] { try update(each: queries, thenQuery: []).changed }

    /// Runs writes like `update(each:)`, and then further queries in the same round trip.
    package func update(each queries: [SQLQuery], thenQuery reads: [SQLQuery]) throws -> (
        changed: [Bool], rows: [[SQLRow]]
    ) {
        if let sqlite = self as? SQLiteConnection { return try (sqlite.changes(each: queries), query(each: reads)) }
        let rows: [[SQLRow]] = try query(each: queries.map { "\($0) RETURNING 1" } + reads)
        return (rows.prefix(queries.count).map { !$0.isEmpty }, Array(rows.dropFirst(queries.count)))
    }

    public func insert(_ rows: [[SQLValue]], into table: String, columns: [String]) throws {
        let target = try SQLQuery.target(of: rows, table: table, columns: columns)
        for row in rows { try execute("INSERT INTO \(target) VALUES (\(list: row))") }
    }

    /// The only row, or nil when there is none.
    ///
    /// - Throws: `SQLError.Code.misuse` when there are several.
    public func queryOne(_ query: SQLQuery) throws -> SQLRow? {
        try self.query(query).onlyRow(of: query)
    }

    /// The first column of the only row, or nil when there is no row.
    public func queryValue<T: SQLDecodable>(_ query: SQLQuery, as type: T.Type = T.self) throws -> T? {
        try queryOne(query)?.decode(at: 0)
    }
}

extension [SQLRow] {
    fileprivate func onlyRow(of query: SQLQuery) throws(SQLError) -> SQLRow? {
        guard count <= 1 else { throw SQLError(.misuse, "\(count) rows, expected at most one", sql: query.sql) }
        return first
    }
}
