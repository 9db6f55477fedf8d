/// Keeps the application's triggers from firing for the statements of a move. No other transaction sees the change.
///
/// PostgreSQL needs only the table's owner for it, and a lock that admits readers and backups.
enum TriggerSuspension {
    /// Each row has a table, a statement for the beginning, and one for the end.
    private static let postgresSteps: SQLQuery = """
        SELECT relname, format('ALTER TABLE %I DISABLE TRIGGER %I', relname, tgname),
            format('ALTER TABLE %I ENABLE %s TRIGGER %I', relname, CASE tgenabled WHEN 'A' THEN 'ALWAYS' END, tgname)
        FROM pg_trigger JOIN pg_class ON pg_class.oid = tgrelid
        WHERE relnamespace = to_regnamespace(current_schema()) AND NOT tgisinternal AND tgenabled IN ('O', 'A')
            AND NOT starts_with(tgname, 'apus_log_')
        """
    /// The order of creation decides the order in which triggers fire.
    private static let sqliteSteps: SQLQuery = """
        SELECT tbl_name, printf('DROP TRIGGER "%w"', name), sql FROM sqlite_master
        WHERE type = 'trigger' AND name NOT GLOB 'apus_log_*' ORDER BY rowid
        """

    /// Runs `body` without the triggers of the groups' tables, and with foreign keys deferred where the engine can do that.
    static func run<Value>(on groups: [StoredGroup], _ connection: any SQLConnection, _ body: () throws -> Value) throws
        -> Value
    {
        guard let isOnServer = groups.first?.isOnServer else { return try body() }
        let tables: [MovedTable] = groups.flatMap(\.tables)
        let steps: [SQLRow] = try connection.query(isOnServer ? postgresSteps : sqliteSteps).filter {
            try tables.first(named: $0.decode(at: 0), by: \.name) != nil
        }
        var opening: [SQLQuery] = try steps.map { "\(verbatim: try $0.decode(at: 1))" }
        var closing: [SQLQuery] = try steps.map { "\(verbatim: try $0.decode(at: 2))" }
        if isOnServer {
            // A table cannot be altered while checks of its rows are pending.
            let checks: [SQLQuery] = ["SET CONSTRAINTS ALL IMMEDIATE"]
            opening =
                (steps.isEmpty ? [] : [SQLQuery(withoutWaiting: checks + opening)]) + ["SET CONSTRAINTS ALL DEFERRED"]
            closing = steps.isEmpty ? [] : [SQLQuery(withoutWaiting: checks + closing)]
        } else if groups.contains(where: \.hasCycles) {
            opening.append("PRAGMA defer_foreign_keys = ON")
        }
        try connection.execute(each: opening)
        let value: Value = try body()
        try connection.execute(each: closing)
        return value
    }
}

extension SQLQuery {
    /// Makes one block of PostgreSQL's statements, which fails rather than let writers queue behind a backup or a vacuum.
    init(withoutWaiting statements: [SQLQuery]) {
        let block: String = """
            DECLARE timeout TEXT := current_setting('lock_timeout');
            BEGIN
                PERFORM set_config('lock_timeout', '20ms', true);
                \(statements.map(\.sql).joined(separator: ";\n"));
                PERFORM set_config('lock_timeout', timeout, true);
            END
            """
        self = "DO \(Self.literal(block))"
    }
}
