import ApusSQL

// Version 0.3.0 and earlier kept two states in text. The error of a parked run began with "parked after", and a skipped run
// had a mark in another column. A mark can go, since it names processes that have ended.
//
// Those versions ignore the new columns, and the runner corrects an `is_ready` that they leave behind, so a rollback works.

extension SagaStore {
    static let runnerMigration = SQLMigration(
        "1 runner", group: "apus.saga-runner", compatibility: .compatible,
        statements: RunTable.migrationStatements(for: "apus_sagas") + [
            """
            UPDATE apus_sagas SET is_parked = 1
            WHERE phase = 'stuck' AND (stuck_phase IS NULL OR error LIKE 'parked after %')
            """,
            "UPDATE apus_sagas SET run = NULL WHERE ended_at_ms IS NULL AND run LIKE 'skipped %'",
        ])
}

extension WorkflowStore {
    static let runnerMigration = SQLMigration(
        "1 runner", group: "apus.workflow-runner", compatibility: .compatible,
        statements: [
            "ALTER TABLE apus_workflows ADD COLUMN run TEXT",
            "ALTER TABLE apus_workflows ADD COLUMN attempts BIGINT NOT NULL DEFAULT 0",
            "ALTER TABLE apus_workflows ADD COLUMN trace TEXT", "DROP INDEX apus_workflows_owner", RunPause.createTable,
        ] + RunTable.migrationStatements(for: "apus_workflows") + [
            "UPDATE apus_workflows SET is_parked = 1 WHERE phase = 'stuck' AND error LIKE 'parked after %'",
            "UPDATE apus_workflows SET awaits = NULL WHERE ended_at_ms IS NULL AND awaits LIKE 'skipped %'",
        ])
}
