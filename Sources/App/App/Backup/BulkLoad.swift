/// Suspends triggers and foreign keys within a transaction, so that rows can be inserted unchanged and in any order.
struct BulkLoad: Sendable {
    /// Each row has a statement for the beginning, which may be NULL, and one for the end.
    private static let postgresSteps: SQLQuery = """
        WITH own AS (SELECT oid::regclass AS id, relkind FROM pg_class WHERE relnamespace = to_regnamespace(current_schema()))
        SELECT format('ALTER TABLE %s DROP CONSTRAINT %I', id, conname),
            format('ALTER TABLE %s ADD CONSTRAINT %I %s', id, conname, pg_get_constraintdef(oid)), oid
        FROM pg_constraint JOIN own ON id = conrelid WHERE contype = 'f' AND conparentid = 0
        UNION ALL
        SELECT NULL, format('REFRESH MATERIALIZED VIEW %s', id), id::oid FROM own WHERE relkind = 'm'
        ORDER BY 3
        """

    private let steps: [SQLRow]
    private let triggers: [StoredTrigger]

    init(into stored: StoredDatabase, _ connection: any SQLConnection) throws {
        // PostgreSQL cannot alter a table while the checks of its seeded rows are pending.
        try connection.execute(stored.isOnServer ? "SET CONSTRAINTS ALL IMMEDIATE" : "PRAGMA defer_foreign_keys = ON")
        steps = stored.isOnServer ? try connection.query(Self.postgresSteps) : []
        triggers = try StoredTrigger.all(isOnServer: stored.isOnServer, connection)
        try run(column: 0, connection)
        try connection.execute(each: triggers.map(\.suspension))
    }

    /// Restores the triggers and foreign keys, and refreshes materialized views. SQLite checks the keys at the commit.
    func finish(_ connection: any SQLConnection) throws {
        try connection.execute(each: triggers.map(\.restoration))
        try run(column: 1, connection)
    }

    private func run(column: Int, _ connection: any SQLConnection) throws {
        for case .text(let statement) in steps.map({ $0.values[column] }) {
            try connection.execute("\(verbatim: statement)")
        }
    }
}
