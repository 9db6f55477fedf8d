/// Finds the runs that fail a test, because only an operator could continue them.
struct FailedRuns: Sendable {
    /// The declared names of the jobs, schedules, workflows and sagas that may fail.
    let allowed: [String]

    /// Returns a description of each run in the database of a component that has failed or is parked, with its reason.
    func descriptions(of component: String, in sql: any SQLConnection) throws -> [String] {
        let kinds: [String] = allowed + allowed.map(RecurringRuns.kind)
        let rows: [SQLRow] = try sql.query(
            """
            SELECT id, phase, error FROM apus_workflows
            WHERE phase IN ('failed', 'stuck') AND name NOT IN (\(list: kinds))
                AND name NOT LIKE \(RecurringRuns.maintenanceKindPrefix + "%") ORDER BY id
            """)
        return try rows.map { row in
            let id: String = try row.decode("id")
            let state: String = try row.decode("phase", as: String.self) == "failed" ? "has failed" : "is parked"
            return "the run '\(id)' of \(component) \(state) (\(try row.decode("error", as: String?.self) ?? ""))"
        }
    }
}
