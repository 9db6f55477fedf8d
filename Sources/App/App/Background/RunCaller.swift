/// Records who has enqueued a job with a key, as a `CallerTag`.
///
/// The column is NULL for other runs and for those from before its migration, which belong to every caller.
enum RunCaller {
    static let migration: SQLMigration = SQLMigration(
        "1 callers", group: "apus.app.workflow-callers",
        statements: ["ALTER TABLE apus_workflows ADD COLUMN caller TEXT"])

    static func record(for id: String, in sql: any SQLConnection) throws {
        try sql.execute(each: ["UPDATE apus_workflows SET caller = \(CallerTag.current) WHERE id = \(id)"])
    }

    /// Throws `Problem` 409 if another caller has one of these runs, and it meets the condition.
    static func check(_ ids: [String], where condition: SQLQuery = "1 = 1", in sql: any SQLConnection) throws {
        let others: [SQLRow] = try sql.query(
            "SELECT 1 FROM apus_workflows WHERE id IN (\(list: ids)) AND caller <> \(CallerTag.current) AND \(condition)"
        )
        guard others.isEmpty else { throw CallerTag.conflict }
    }
}
