import ApusSQL

extension WorkflowRow {
    /// Adds the columns for a cancellation that the run's code has yet to handle, and for `WorkflowSteps.report`.
    static let reportsMigration: SQLMigration = SQLMigration(
        "1 columns", group: "apus.workflow-reports",
        statements: [
            "ALTER TABLE apus_workflows ADD COLUMN cancel_reason TEXT",
            "ALTER TABLE apus_workflows ADD COLUMN progress TEXT",
        ])
}
