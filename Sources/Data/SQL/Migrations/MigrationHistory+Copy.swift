extension MigrationHistory {
    /// Returns the first applied migration that keeps a program with `migrations` from copying the database.
    package func obstacleToCopy(by migrations: [SQLMigration]) -> AppliedMigration? {
        obstacle(to: migrations) ?? unknown(to: migrations).first { $0.details?.schema == nil }
    }

    /// Gives another database this history. For a migration that the program lacks, it runs the recorded statements.
    ///
    /// - Parameter createsSchema: with false, the migrations are only recorded.
    package func copy(to connection: any SQLConnection, using migrations: [SQLMigration], createsSchema: Bool = true)
        throws -> MigrationProgress
    {
        let present: MigrationHistory = try Self.prepared(on: connection)
        var progress: MigrationProgress = .done
        for var record in inOrderOfApplication(migrations) {
            let recorded: [SQLQuery] = (record.details?.schema ?? []).map { SQLQuery(stringLiteral: $0) }
            let known: SQLMigration? = migrations.first(where: record.matches)
            let migration: SQLMigration = known ?? SQLMigration(record.name, group: record.group, statements: recorded)
            guard present.record(of: migration) == nil else { continue }
            if createsSchema {
                guard let schema = try migration.run(on: connection) else {
                    progress = .needsCommit
                    break
                }
                record.details?.schema = schema
                if let known { record.details?.checksum = known.checksum }
            }
            try record.insert(on: connection)
        }
        try connection.engineForMigrations?.prepareTables()
        return progress
    }

    /// Returns whether a name occurs as a whole in the schema statements. It is true for all names if some were not recorded.
    package func mayHaveCreated(_ name: String) -> Bool {
        let wanted: String = name.lowercased()
        func mentions(_ statement: String) -> Bool {
            statement.ranges(of: wanted).contains {
                !Self.isPartOfName(statement[..<$0.lowerBound].last)
                    && !Self.isPartOfName(statement[$0.upperBound...].first)
            }
        }
        return applied.contains { $0.details?.schema?.contains { mentions($0.lowercased()) } ?? true }
    }

    /// The lowercase names of the indexes, triggers, views, functions and constraints that the recorded statements leave.
    package var createdObjects: Set<String> {
        let kinds: Set<Substring> = ["index", "trigger", "view", "function", "constraint"]
        let modifiers: Set<Substring> = ["concurrently", "if", "not", "exists", "materialized"]
        var names: Set<String> = []
        for statement in applied.flatMap({ $0.details?.schema ?? [] }) {
            let words: [Substring] = statement.lowercased().split { !Self.isPartOfName($0) }
                .filter { !modifiers.contains($0) }
            for index in words.indices.dropFirst().dropLast() where kinds.contains(words[index]) {
                let name = String(words[index + 1])
                if words[index - 1] == "drop" { names.remove(name) } else { names.insert(name) }
            }
        }
        return names
    }

    private static func isPartOfName(_ character: Character?) -> Bool {
        character.map { $0.isLetter || $0.isNumber || $0 == "_" } ?? false
    }

    /// Migrations without a sequence number follow their predecessors, group by group as the program lists them.
    private func inOrderOfApplication(_ migrations: [SQLMigration]) -> [AppliedMigration] {
        let groups: [String] = Self.groups(of: migrations)
        var latest: [String: Int] = [:]
        let ranked: [(rank: (Int, Int, Int), record: AppliedMigration)] = applied.enumerated().map { index, record in
            let sequence: Int = max(latest[record.group] ?? -1, record.details?.sequence ?? -1)
            latest[record.group] = sequence
            return ((sequence, groups.firstIndex(of: record.group) ?? groups.count, index), record)
        }
        return ranked.sorted { $0.rank < $1.rank }.map { $0.record }
    }
}
