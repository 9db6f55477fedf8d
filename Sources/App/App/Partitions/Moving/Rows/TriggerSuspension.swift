/// Keeps the application's triggers from firing for the statements of a move. No other transaction sees the change.
///
/// PostgreSQL needs only the table's owner for it, and a lock that admits readers and backups.
enum TriggerSuspension {
    /// Runs `body` without the triggers of the groups' tables, and with foreign keys deferred where the engine can do that.
    static func run<Value>(on groups: [StoredGroup], _ connection: any SQLConnection, _ body: () throws -> Value) throws
        -> Value
    {
        guard let isOnServer = groups.first?.isOnServer else { return try body() }
        let tables: [MovedTable] = groups.flatMap(\.tables)
        let triggers: [StoredTrigger] = try StoredTrigger.all(isOnServer: isOnServer, connection).filter {
            !$0.name.hasPrefix("apus_log_") && tables.first(named: $0.table, by: \.name) != nil
        }
        var opening: [SQLQuery] = triggers.map(\.suspension)
        var closing: [SQLQuery] = triggers.map(\.restoration)
        if isOnServer {
            // A table cannot be altered while checks of its rows are pending.
            let checks: [SQLQuery] = ["SET CONSTRAINTS ALL IMMEDIATE"]
            opening =
                (triggers.isEmpty ? [] : [SQLQuery(withoutWaiting: checks + opening)]) + [
                    "SET CONSTRAINTS ALL DEFERRED"
                ]
            closing = triggers.isEmpty ? [] : [SQLQuery(withoutWaiting: checks + closing)]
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
