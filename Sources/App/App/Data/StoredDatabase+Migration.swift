public import ApusSQL

extension StoredDatabase {
    /// Applies the schema's migrations, completes the optional lists that the database has begun, and applies `additions`.
    ///
    /// - Throws: `SQLError`.
    public func migrate(adding additions: [SQLMigration] = []) async throws {
        let applied: [[String]] = try await database.read { try self.history($0) }
        let list: [SQLMigration] = currentMigrations(adding: additions, after: applied)
        if schema.partitioning != nil, !applied.isEmpty, missingMigration(in: applied) != nil {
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

    func currentMigrations(adding additions: [SQLMigration] = [], _ connection: any SQLConnection) throws
        -> [SQLMigration]
    {
        currentMigrations(adding: additions, after: try history(connection))
    }

    private func currentMigrations(adding additions: [SQLMigration], after applied: [[String]]) -> [SQLMigration] {
        migrations(with: optionalLists.filter { applied.contains($0.first?.historyRow ?? []) } + [additions])
    }

    /// Returns the migrations that reproduce this database's schema, which may be that of an earlier version.
    func appliedMigrations(_ connection: any SQLConnection) throws -> [SQLMigration] {
        let applied = try history(connection)
        if let unknown = unknownMigration(in: applied) {
            throw AppError(
                "the schema of \(schema.name) is that of another version (it has the migration "
                    + "\(unknown)); use the `\(layout.application)` that last ran on it")
        }
        return migrations(with: optionalLists).filter { applied.contains($0.historyRow) }
    }

    /// Returns the first migration of a history that this program does not have, as `GROUP/NAME`.
    func unknownMigration(in history: [[String]]) -> String? {
        let known = Set(migrations(with: optionalLists).map(\.historyRow))
        return history.first { !known.contains($0) }?.joined(separator: "/")
    }

    /// Returns the first required migration that a history lacks, as `GROUP/NAME`.
    func missingMigration(in history: [[String]]) -> String? {
        schema.migrations.first { !history.contains($0.historyRow) }?.historyRow.joined(separator: "/")
    }

    /// Returns whether the database has the first migration of `list`.
    func hasBegun(_ list: [SQLMigration]) async throws -> Bool {
        guard let first = list.first else { return false }
        return try await database.read { try self.history($0) }.contains(first.historyRow)
    }

    /// The first fenced transaction applies `fences` by itself.
    private var optionalLists: [[SQLMigration]] {
        [schema.sharding?.migrations ?? [], schema.formatMigrations, [.fences], partitionMigrations]
            + schema.optionalMigrations
    }

    private func migrations(with lists: [[SQLMigration]]) -> [SQLMigration] {
        let required = schema.migrations + [mark.migration]
        var seen = Set(required.map(\.historyRow))
        return required + lists.joined().filter { seen.insert($0.historyRow).inserted }
    }

    /// Returns the group and the name of each applied migration.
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
