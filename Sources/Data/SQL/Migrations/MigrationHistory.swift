/// The migrations that a database has, and the rules for comparing them with those of a program.
package struct MigrationHistory: Sendable {
    /// Sorted by group name, and then by position.
    package private(set) var applied: [AppliedMigration] = []
    /// False for a table that only 0.2.0 and earlier releases have used.
    private(set) var hasDetails: Bool = false

    /// Creates the history of a database that was never migrated.
    package init() {}

    /// - Throws: `SQLError`: `invalidStatement` if the database was never migrated.
    package init(reading connection: any SQLConnection) throws {
        // The join yields a row, and so the names of the columns, even for an empty table.
        let rows: [SQLRow] = try connection.query(
            "SELECT m.* FROM (SELECT 1 AS one) AS single LEFT JOIN apus_migrations m ON 1 = 1")
        hasDetails = rows.first?["details"] != nil
        applied = try rows.filter { $0["name"] != .null }.map { try AppliedMigration($0) }
            .sorted { ($0.group, $0.position) < ($1.group, $1.position) }
    }

    /// The labels of the migrations after which the program that had run before could no longer start.
    package var breakingUpgrades: [String] { applied.filter { $0.details?.excludesPredecessor == true }.map(\.label) }

    package func unknown(to migrations: [SQLMigration]) -> [AppliedMigration] {
        applied.filter { record in !migrations.contains(where: record.matches) }
    }

    /// Returns the first applied migration that excludes a program whose complete list is `migrations`.
    package func obstacle(to migrations: [SQLMigration]) -> AppliedMigration? {
        unknown(to: migrations).first { record in
            record.details?.isCompatible != true
                && (record.details?.affectsOtherGroups == true || migrations.contains { $0.group == record.group })
        }
    }

    /// Returns the lowercase names that occur in the statements of the unknown migrations.
    package func namesUnknown(to migrations: [SQLMigration]) -> [String] {
        unknown(to: migrations).flatMap { $0.details?.schema ?? [] }.flatMap(SQLToken.split).compactMap {
            $0.identifier?.lowercased()
        }
    }

    /// Returns those of `migrations` that were applied with other statements.
    ///
    /// The libraries of Apus are exempt, because an application could do nothing about them.
    package func edited(among migrations: [SQLMigration]) -> [SQLMigration] {
        migrations.filter { migration in
            guard !migration.group.hasPrefix("apus"), let recorded = record(of: migration)?.details?.checksum else {
                return false
            }
            return recorded != migration.checksum ?? recorded
        }
    }

    /// Returns those of `migrations` that the database lacks, in the order in which they run. Other groups are ignored.
    ///
    /// - Throws: `unknownMigration`, `migrationOrder`, `editedMigration` or `misuse`.
    package func pending(among migrations: [SQLMigration]) throws(SQLError) -> [SQLMigration] {
        var pending: [SQLMigration] = []
        for group in Self.groups(of: migrations) {
            let wanted: [SQLMigration] = migrations.filter { $0.group == group }
            try checkOrder(of: wanted, in: group)
            pending += wanted.filter { record(of: $0) == nil }
        }
        // A statement that only writes rows may have a text that depends on the time or the settings.
        for migration in edited(among: migrations)
        where migration.script?.hasSchema(record(of: migration)?.details?.schema ?? []) == false {
            throw SQLError(
                .editedMigration,
                "the migration \(migration.label) was edited after it was applied; undo the edit, and append a new migration"
            )
        }
        for migration in pending { try checkNew(migration, among: migrations) }
        return pending
    }

    func record(of migration: SQLMigration) -> AppliedMigration? { applied.first { $0.matches(migration) } }

    static func groups(of migrations: [SQLMigration]) -> [String] {
        var seen: Set<String> = []
        return migrations.map(\.group).filter { seen.insert($0).inserted }
    }

    private func checkOrder(of migrations: [SQLMigration], in group: String) throws(SQLError) {
        let wanted: [String] = migrations.map(\.name)
        for (position, name) in wanted.enumerated() where wanted[..<position].contains(name) {
            throw SQLError(.migrationOrder, "the group \(group) has two migrations named \(name)")
        }
        let records: [AppliedMigration] = applied.filter { $0.group == group }
        if let unknown = records.first(where: { !wanted.contains($0.name) && $0.details?.isCompatible != true }) {
            throw SQLError(unknown: unknown)
        }
        // The migrations of a withdrawn version may come back at any position.
        let withdrawn: Set<String> = Set(records.flatMap { $0.details?.skipped ?? [] })
        let ordered: [String] = wanted.filter { !withdrawn.contains($0) }
        for (name, before) in zip(ordered, records.map(\.name).filter(ordered.contains)) where name != before {
            throw SQLError(
                .migrationOrder,
                "the migration \(group)/\(name) is in the place of \(before), which was applied; append new ones")
        }
    }

    private func checkNew(_ migration: SQLMigration, among migrations: [SQLMigration]) throws(SQLError) {
        guard let script = migration.script else { return }
        let indexes: [ConcurrentIndex] = script.concurrentIndexes
        guard indexes.isEmpty || indexes.count(where: { !$0.name.isEmpty }) == script.queries.count else {
            throw SQLError(
                .misuse,
                "the migration \(migration.label) runs outside a transaction, so each of its statements must create or "
                    + "drop a named index CONCURRENTLY; put the others into a migration of their own")
        }
        let twin: AppliedMigration? = unknown(to: migrations).first {
            $0.group == migration.group && $0.details?.checksum == script.checksum
        }
        guard let twin else { return }
        throw SQLError(
            .migrationOrder, "the migration \(migration.label) was applied as \(twin.label); give it that name again")
    }
}

extension SQLError {
    package init(unknown migration: AppliedMigration) {
        self.init(
            .unknownMigration,
            "the database has the breaking migration \(migration.label), which is unknown to this program: "
                + "it was last used by a newer version")
    }
}
