/// Finds the runs that fail a test, because only an operator could continue them.
struct FailedRuns: Sendable {
    /// The declared names of the jobs, schedules, workflows and sagas that may fail.
    let allowed: [String]

    /// The SQL condition for a saga that waits for an operator, or for another version, which a test does not have.
    static var isParkedSaga: SQLQuery { "ended_at_ms IS NULL AND (is_parked = 1 OR skip_reason IS NOT NULL)" }
    /// The same for a job or workflow.
    static var isParkedWorkflow: SQLQuery { "ended_at_ms IS NULL AND (phase = 'stuck' OR skip_reason IS NOT NULL)" }

    /// Returns a description of each run in the database of a component that has failed or is parked, with its reason.
    ///
    /// - Parameter hasTable: returns whether the database has a table.
    func descriptions(of component: String, in sql: any SQLConnection, hasTable: (String) -> Bool = { _ in true })
        throws -> [String]
    {
        let isDeadWorkflow: SQLQuery = """
            (phase = 'failed' OR \(Self.isParkedWorkflow)) AND name NOT LIKE \(RecurringRuns.maintenanceKindPrefix + "%")
            """
        let kinds: [String] = allowed + allowed.map(RecurringRuns.kind)
        var found: [String] = []
        for (table, noun, isDead) in [
            ("apus_sagas", "saga", Self.isParkedSaga), ("apus_workflows", "run", isDeadWorkflow),
        ]
        where hasTable(table) {
            let rows: [SQLRow] = try sql.query(
                """
                SELECT id, phase, COALESCE(skip_reason, error, '') AS reason FROM \(raw: table)
                WHERE \(isDead) AND name NOT IN (\(list: kinds)) ORDER BY id
                """)
            for row in rows {
                let id: String = try row.decode("id")
                let state: String = try row.decode("phase", as: String.self) == "failed" ? "has failed" : "is parked"
                found.append(
                    "the \(noun) '\(id)' of \(component) \(state) (\(try row.decode("reason", as: String.self)))")
            }
        }
        return found
    }
}
