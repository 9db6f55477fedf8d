import ApusPostgres
public import ApusSQL

extension StoredDatabase {
    /// Ends the transaction of a rehearsal.
    private struct Rehearsed: Error {}

    /// Applies the schema's migrations, completes the optional lists that the database has begun, and applies `additions`.
    ///
    /// - Throws: `SQLError`.
    public func migrate(adding additions: [SQLMigration] = []) async throws {
        let history: MigrationHistory = try await database.read { try self.migrationHistory($0) }
        let list: [SQLMigration] = try admit(history, adding: additions)
        if schema.partitioning != nil, !history.applied.isEmpty, missingMigration(in: history.rows) != nil {
            await ChangeCapture.endBeforeMigration(of: self)
        }
        do {
            try await database.migrate(list)
        } catch let error as SQLError where error.code == .unknownMigration {
            // Another process may have begun an optional list since the history was read.
            let count = try await database.read { try self.currentMigrations(adding: additions, $0).count }
            guard count > list.count else { throw error }
            try await migrate(adding: additions)
        }
    }

    /// Runs the migrations and the schema's check in a transaction that is rolled back.
    ///
    /// - Parameter buildsIndexes: with false, it ends before the first index that PostgreSQL would build concurrently.
    func rehearseMigration(buildsIndexes: Bool) async throws {
        let body: @Sendable (any SQLConnection) throws -> Void = { [self] connection in
            let list: [SQLMigration] = try currentMigrations(connection)
            if schema.partitioning != nil {
                try connection.execute(each: ChangeCapture.removal(from: self, connection))
            }
            // This also fails for an index that could not be built concurrently.
            var progress: MigrationProgress = try SQLMigration.apply(list, on: connection, built: [])
            if buildsIndexes, case .needsIndexes = progress { progress = try SQLMigration.apply(list, on: connection) }
            if progress == .done { try schema.check?(self, connection) }
            if isOnServer { try connection.execute("SET CONSTRAINTS ALL IMMEDIATE") }
            throw Rehearsed()
        }
        do {
            try await SQLMigration.whileOthersMigrate {
                guard let server = database as? PostgresDatabase else { return try await database.transaction(body) }
                try await server.migrationTransaction(body)
            }
        } catch is Rehearsed {}
    }

    func checkTables() async throws {
        guard let check = schema.check else { return }
        try await database.read { try check(self, $0) }
    }

    /// Checks that this program can use the tables without migrating them under running processes.
    func checkIsMigrated() async throws {
        let history: MigrationHistory = try await database.read { try self.migrationHistory($0) }
        try admit(history)
        guard let missing = missingMigration(in: history.rows) else { return }
        throw AppError("the running \(schema.name) lacks the migration \(missing); deploy this version first")
    }

    /// Returns the migrations that this program has for a database with this history.
    ///
    /// - Throws: `SQLError.Code.unknownMigration` if the history has a breaking migration of a newer version.
    @discardableResult
    func admit(_ history: MigrationHistory, adding additions: [SQLMigration] = []) throws -> [SQLMigration] {
        let list: [SQLMigration] = currentMigrations(adding: additions, after: history)
        if let obstacle = history.obstacle(to: list) { throw SQLError(unknown: obstacle) }
        return list
    }

    func currentMigrations(adding additions: [SQLMigration] = [], _ connection: any SQLConnection) throws
        -> [SQLMigration]
    {
        currentMigrations(adding: additions, after: try migrationHistory(connection))
    }

    func currentMigrations(adding additions: [SQLMigration] = [], after history: MigrationHistory) -> [SQLMigration] {
        let applied: [[String]] = history.rows
        return migrations(with: optionalLists.filter { applied.contains($0.first?.historyRow ?? []) } + [additions])
    }

    /// All migrations that this program has for the database, including the optional ones.
    var knownMigrations: [SQLMigration] { migrations(with: optionalLists) }

    func migrationHistory(_ connection: any SQLConnection) throws -> MigrationHistory {
        try tables(connection).contains("apus_migrations") ? MigrationHistory(reading: connection) : MigrationHistory()
    }

    /// Returns the history from which a copy reproduces the schema, which may be that of an earlier or a later version.
    func historyToCopy(_ connection: any SQLConnection) throws -> MigrationHistory {
        let history: MigrationHistory = try migrationHistory(connection)
        guard let unknown = history.obstacleToCopy(by: knownMigrations) else { return history }
        throw AppError(
            "the schema of \(schema.name) is that of another version (it has the migration "
                + "\(unknown.label)); use the `\(layout.application)` that last ran on it")
    }

    /// Returns the first migration of a history that this program does not have, as `GROUP/NAME`.
    func unknownMigration(in history: [[String]]) -> String? {
        let known = Set(knownMigrations.map(\.historyRow))
        return history.first { !known.contains($0) }?.joined(separator: "/")
    }

    /// Returns the first required migration that a history lacks, as `GROUP/NAME`.
    func missingMigration(in history: [[String]]) -> String? {
        schema.migrations.first { !history.contains($0.historyRow) }?.historyRow.joined(separator: "/")
    }

    func hasBegun(_ list: [SQLMigration]) async throws -> Bool {
        guard let first = list.first else { return false }
        return try await database.read { try self.history($0) }.contains(first.historyRow)
    }

    /// The first fenced transaction applies `fences` by itself.
    private var optionalLists: [[SQLMigration]] {
        [schema.sharding?.migrations ?? [], [.fences], partitionMigrations]
            + schema.optionalMigrations
    }

    private func migrations(with lists: [[SQLMigration]]) -> [SQLMigration] {
        var required: [SQLMigration] = schema.migrations
        for index in required.indices { required[index].isRequired = true }
        required.append(mark.migration)
        var seen = Set(required.map(\.historyRow))
        return required + lists.joined().filter { seen.insert($0.historyRow).inserted }
    }

    func history(_ connection: any SQLConnection) throws -> [[String]] {
        guard try tables(connection).contains("apus_migrations") else { return [] }
        return try connection.query(#"SELECT "group", name FROM apus_migrations ORDER BY 1, position"#).map {
            try [$0.decode(at: 0), $0.decode(at: 1)]
        }
    }
}

extension SQLMigration {
    fileprivate var historyRow: [String] { [group, name] }
}

extension MigrationHistory {
    fileprivate var rows: [[String]] { applied.map { [$0.group, $0.name] } }
}
