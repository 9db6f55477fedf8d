/// Logs the IDs whose rows change at the source of a move, by triggers that exist only during the move.
///
/// Writers take turns, so the sequence numbers have no gaps and are in the order of the commits.
enum ChangeCapture {
    struct Page: Sendable {
        /// The distinct IDs, by the name of their group.
        var ids: [String: [RowID]] = [:]
        /// The sequence number of the last entry that was read.
        var end: Int
    }

    /// Each event, with the versions of the row that it has.
    private static let events: KeyValuePairs<String, [String]> = [
        "insert": ["new"], "update": ["old", "new"], "delete": ["old"],
    ]

    static func read(after position: Int, limit: Int, in stored: StoredDatabase, _ connection: any SQLConnection) throws
        -> Page
    {
        // A plan that was made for the empty log would scan all of it.
        let settings: [SQLQuery] = stored.isOnServer ? ["SELECT set_config('enable_seqscan', 'off', true)"] : []
        let entries: SQLQuery = """
            SELECT name, id, MAX(sequence) FROM apus_partition_changes
            WHERE sequence > \(position) AND sequence <= \(position + limit) GROUP BY name, id
            """
        var page = Page(end: position)
        for row in try connection.query(each: settings + [entries])[settings.count] {
            page.ids[try row.decode(at: 0), default: []].append(try row.decode(at: 1))
            page.end = max(page.end, try row.decode(at: 2))
        }
        return page
    }

    /// Turns the log of all databases on or off. Repeating it is harmless.
    static func set(isOn: Bool, in partition: Partition) async throws {
        try await partition.forEachComponent { stored, database in
            // Reading the catalog takes many round trips, for which writers must not wait.
            let changes: [SQLQuery] = try await database.read { try statements(isOn: isOn, stored, $0) }
            if !changes.isEmpty { try await database.transaction { try $0.execute(each: changes) } }
        }
    }

    private static func statements(isOn: Bool, _ stored: StoredDatabase, _ connection: any SQLConnection) throws
        -> [SQLQuery]
    {
        let existing: [SQLRow] = try connection.query(
            stored.isOnServer
                ? """
                SELECT DISTINCT relname, format('DROP FUNCTION %s CASCADE', CAST(tgfoid AS regprocedure))
                FROM pg_trigger JOIN pg_class ON pg_class.oid = tgrelid
                WHERE relnamespace = to_regnamespace(current_schema()) AND starts_with(tgname, 'apus_log_')
                """
                : #"SELECT tbl_name, printf('DROP TRIGGER "%w"', name) FROM sqlite_master WHERE type = 'trigger' AND name GLOB 'apus_log_*'"#
        )
        var changes: [SQLQuery] = isOn ? [] : try existing.map { "\(verbatim: try $0.decode(at: 1))" }
        for group in isOn ? try StoredGroup.all(in: stored, connection) : [] {
            for table in group.tables where !existing.contains(where: { $0.values[0] == .text(table.name) }) {
                changes += stored.isOnServer ? postgresTriggers(table, of: group) : sqliteTriggers(table, of: group)
            }
        }
        guard stored.isOnServer, !changes.isEmpty else { return changes }
        // One block takes one round trip. It fails rather than let writers queue behind a backup or a vacuum.
        let block: String = """
            DECLARE timeout TEXT := current_setting('lock_timeout');
            BEGIN
                PERFORM set_config('lock_timeout', '20ms', true);
                \(changes.map(\.sql).joined(separator: ";\n"));
                PERFORM set_config('lock_timeout', timeout, true);
            END
            """
        return ["DO \(literal(block))"]
    }

    private static func sqliteTriggers(_ table: StoredGroup.Table, of group: StoredGroup) -> [SQLQuery] {
        events.map { event, versions in
            let ids: [SQLQuery] = versions.map { "SELECT \(raw: $0).\(quoted: table.id) AS id" }
            return """
                CREATE TRIGGER \(quoted: "apus_log_\(event)_\(table.name)") AFTER \(raw: event) ON \(quoted: table.name)
                BEGIN \(append(ids, of: group, isOnServer: false)); END
                """
        }
    }

    /// These run once for each statement, which may write the rows of a whole batch.
    private static func postgresTriggers(_ table: StoredGroup.Table, of group: StoredGroup) -> [SQLQuery] {
        let function: SQLQuery = "\(quoted: "apus_log_\(table.name)")()"
        var branches: String = ""
        var triggers: [SQLQuery] = []
        for (event, versions) in events {
            let ids: [SQLQuery] = versions.map { "SELECT \(quoted: table.id) AS id FROM apus_\(raw: $0)" }
            branches +=
                "IF TG_OP = '\(event.uppercased())' THEN \(append(ids, of: group, isOnServer: true).sql); END IF; "
            let transitions: String = versions.map { "\($0) TABLE AS apus_\($0)" }.joined(separator: " ")
            triggers.append(
                """
                CREATE TRIGGER apus_log_\(raw: event) AFTER \(raw: event) ON \(quoted: table.name)
                REFERENCING \(verbatim: transitions) FOR EACH STATEMENT EXECUTE FUNCTION \(function)
                """)
        }
        let creation: SQLQuery = """
            CREATE OR REPLACE FUNCTION \(function) RETURNS trigger LANGUAGE plpgsql
            SET search_path FROM CURRENT SET enable_seqscan = off AS \(literal("BEGIN \(branches)RETURN NULL; END"))
            """
        return [creation] + triggers
    }

    private static func append(_ ids: [SQLQuery], of group: StoredGroup, isOnServer: Bool) -> SQLQuery {
        // On SQLite the column is the rowid, for which NULL means the next one.
        let sequence: SQLQuery =
            isOnServer
            ? "(SELECT COALESCE(MAX(sequence), 0) FROM apus_partition_changes) + row_number() OVER ()" : "NULL"
        return """
            INSERT INTO apus_partition_changes (sequence, name, id)
            SELECT \(sequence), \(literal(group.name)), \(RowID.expression(of: "id", isOnServer: isOnServer))
            FROM (\(verbatim: ids.map(\.sql).joined(separator: " UNION "))) AS changed WHERE id IS NOT NULL
            """
    }

    /// DDL cannot have parameters.
    private static func literal(_ text: String) -> SQLQuery {
        "'\(verbatim: text.unicodeScalars.map { $0 == "'" ? "''" : String($0) }.joined())'"
    }
}
