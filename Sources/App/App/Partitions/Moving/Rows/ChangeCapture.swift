import Foundation

/// Logs what changes at the source of a move, by triggers that exist only during the move. A target has them for its
/// `MisplacedWriteCheck`.
///
/// Each sequence number is a primary key that follows the highest, so they are gapless and in commit order. Entry 0 identifies the
/// triggers. It changes whenever they are installed, because changes may have been missed before, and targets then start again.
enum ChangeCapture {
    struct Page: Sendable {
        /// The distinct IDs, by the name of their group.
        var ids: [String: Set<RowID>] = [:]
        /// The changed rows of divisible groups, in the order of their first change.
        var rows: [String: [RowID: [RowKey]]] = [:]
        /// The sequence number of the last entry that was read.
        var end: Int
    }

    /// Returns the query for a text that changes if the log may have missed or lost entries, as a promoted standby may have.
    static func identityQuery(isOnServer: Bool) -> SQLQuery {
        let run: SQLQuery = isOnServer ? " || '@' || \(PartitionFence.serverStart)" : ""
        return "SELECT id\(run) FROM apus_partition_changes WHERE sequence = 0"
    }

    /// Returns the identity of the log, or nil unless the triggers are those that this program needs for the schema.
    static func identity(of component: PartitionRows.Component, _ connection: any SQLConnection) throws -> String? {
        let watched: Set<SQLValue> = Set(try existingTriggers(in: component.stored, connection).map { $0.values[0] })
        guard component.groups.flatMap(\.tables).allSatisfy({ watched.contains(.text($0.name)) }) else { return nil }
        return try connection.queryValue(
            "\(identityQuery(isOnServer: component.stored.isOnServer)) AND name = \(signature(of: component))")
    }

    static func end(_ connection: any SQLConnection) throws -> Int {
        try connection.queryValue("SELECT COALESCE(MAX(sequence), 0) FROM apus_partition_changes") ?? 0
    }

    static func read(
        after position: Int, limit: Int, of component: PartitionRows.Component, _ connection: any SQLConnection
    ) throws -> Page {
        // A plan that was made for the empty log would scan all of it.
        let settings: [SQLQuery] =
            component.stored.isOnServer ? ["SELECT set_config('enable_seqscan', 'off', true)"] : []
        let entries: SQLQuery = """
            SELECT name, id, MAX(sequence) FROM apus_partition_changes
            WHERE sequence > \(position) AND sequence <= \(position + limit) GROUP BY name, id ORDER BY MIN(sequence)
            """
        var tables: [String: (group: String, index: Int)] = [:]
        for group in component.groups {
            for (index, table) in group.tables.enumerated() {
                tables[LogTriggers.entryName(of: table)] = (group.name, index)
            }
        }
        var page = Page(end: position)
        for row in try connection.query(each: settings + [entries])[settings.count] {
            let name: String = try row.decode(at: 0)
            page.end = max(page.end, try row.decode(at: 2))
            guard let (group, index) = tables[name] else {
                page.ids[name, default: []].insert(try row.decode(at: 1))
                continue
            }
            let key = RowKey(table: index, values: try RowKey.decode(row.decode(at: 1)))
            let id = try RowID(key.values[0], in: group)
            page.ids[group, default: []].insert(id)
            page.rows[group, default: [:]][id, default: []].append(key)
        }
        return page
    }

    /// Turns the log of all databases on or off. Repeating it is harmless.
    ///
    /// - Throws: `AppError` if it is to be turned on and the rows cannot move, or if a table is locked.
    static func set(isOn: Bool, in partition: Partition) async throws {
        guard isOn else {
            try await partition.forEachComponent { try await remove(from: $1, of: $0) }
            return
        }
        let rows = try await PartitionRows(partition.stored, of: partition)
        try await rows.validate()
        try await rows.components.mapConcurrently { try await install(in: $0) }
    }

    /// Turns the log on in the databases that have a `MisplacedWriteCheck`, which needs it on both sides of a move.
    static func enableWriteChecks(in partition: Partition) async throws {
        guard partition.stored.contains(where: { $0.schema.partitioning?.checkedGroup != nil }) else { return }
        try await PartitionRows(partition.stored, of: partition).components
            .filter { $0.stored.schema.partitioning?.checkedGroup != nil }.mapConcurrently { try await install(in: $0) }
    }

    /// Installs the triggers, or replaces those of another schema or version.
    static func install(in component: PartitionRows.Component) async throws {
        // Reading the catalog takes many round trips, for which writers must not wait.
        let removal: [SQLQuery]? = try await component.read {
            try identity(of: component, $0) == nil ? self.removal(from: component.stored, $0) : nil
        }
        guard let removal else { return }
        let entry: SQLQuery = """
            INSERT INTO apus_partition_changes (sequence, name, id) VALUES (0, \(try signature(of: component)), \(UUID().uuidString))
            """
        try await run(
            removal + LogTriggers(of: component.groups).statements, then: [entry], in: component.database,
            of: component.stored)
    }

    /// Removes the triggers, because they name columns that a migration may rename or drop.
    ///
    /// If it fails, so will a migration that needs the same locks. The owner installs them again when a target asks.
    static func endBeforeMigration(of stored: StoredDatabase) async {
        try? await remove(from: stored.database, of: stored)
    }

    private static func remove(from database: any SQLDatabase, of stored: StoredDatabase) async throws {
        let statements: [SQLQuery] = try await database.read { try removal(from: stored, $0) }
        if !statements.isEmpty { try await run(statements, then: [], in: database, of: stored) }
    }

    private static func run(
        _ changes: [SQLQuery], then entries: [SQLQuery], in database: any SQLDatabase, of stored: StoredDatabase
    ) async throws {
        let all: [SQLQuery] = changes + ["DELETE FROM apus_partition_changes WHERE sequence = 0"]
        try await PartitionRows.Component.transactionAlone(in: database, of: stored) {
            try $0.execute(each: (stored.isOnServer ? [SQLQuery(withoutWaiting: all)] : all) + entries)
        }
    }

    private static func signature(of component: PartitionRows.Component) throws -> String {
        try Fingerprint.of(
            component.history + component.groups.map { $0.shape(withTypes: true) }
                + [LogTriggers(of: component.groups).statements.map(\.sql)])
    }

    static func removal(from stored: StoredDatabase, _ connection: any SQLConnection) throws -> [SQLQuery] {
        try existingTriggers(in: stored, connection).map { "\(verbatim: try $0.decode(at: 1))" }
    }

    /// Each row has a table, and a statement that removes triggers from it.
    private static func existingTriggers(in stored: StoredDatabase, _ connection: any SQLConnection) throws -> [SQLRow]
    {
        try connection.query(
            stored.isOnServer
                ? """
                SELECT DISTINCT relname, format('DROP FUNCTION IF EXISTS %s CASCADE', CAST(tgfoid AS regprocedure))
                FROM pg_trigger JOIN pg_class ON pg_class.oid = tgrelid
                WHERE relnamespace = to_regnamespace(current_schema()) AND starts_with(tgname, 'apus_log_')
                """
                : """
                SELECT tbl_name, printf('DROP TRIGGER IF EXISTS "%w"', name) FROM sqlite_master
                WHERE type = 'trigger' AND name GLOB 'apus_log_*'
                """)
    }
}
