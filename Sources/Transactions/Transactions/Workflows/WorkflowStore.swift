import ApusSQL
import Foundation

/// Stores the runs of workflows and jobs. The runner claims them, by the columns that `RunTable` describes.
struct WorkflowStore: Sendable {
    /// The run was cancelled or replaced in the meantime, or another worker has claimed it.
    struct ClaimLost: Error {}

    /// The maximum UTF-8 length of an ID, name or key. Two of them must fit in a PostgreSQL index entry (2,700 bytes).
    static let maxNameBytes = 1_000

    static let table = RunTable(
        name: "apus_workflows", noun: "workflow", clockTable: "apus_workflow_clock", hasKindSettings: true,
        claimedColumns: "\(WorkflowStatus.columns), input, attempts, trace",
        onClaim: """
            , attempts = attempts + 1, awaits = NULL, phase = CASE phase WHEN 'stuck' THEN 'stuck' ELSE 'running' END
            """,
        onTakeOver: ", phase = CASE phase WHEN 'running' THEN 'queued' ELSE phase END",
        onUndo: ", attempts = CASE attempts WHEN 0 THEN 0 ELSE attempts - 1 END", onRestart: "awaits = NULL",
        storedBytes: """
            octet_length(input) + COALESCE(octet_length(output), 0)
                + (SELECT COALESCE(SUM(octet_length(value)), 0) FROM apus_workflow_events WHERE run = apus_workflows.id)
            """,
        // A parent may still ask for the result.
        isPurgeable: "parent IS NULL", children: ["apus_workflow_events", "apus_workflow_signals"])

    let database: any SQLDatabase
    /// The saves that most runs make, which share their statements.
    let saves: SQLBatch<WorkflowSave, WorkflowSave.Outcome>

    init(database: any SQLDatabase) {
        self.database = database
        saves = database.batched { try WorkflowSave.write($0, in: $1) }
    }

    static let migrations = [
        SQLMigration(
            "1 workflows", group: "apus.workflows",
            statements: [
                """
                CREATE TABLE apus_workflows (
                    id TEXT NOT NULL PRIMARY KEY, name TEXT NOT NULL, phase TEXT NOT NULL, generation BIGINT NOT NULL,
                    input TEXT NOT NULL, output TEXT, error TEXT, pending TEXT, awaits TEXT, parent TEXT,
                    owner TEXT, token BIGINT NOT NULL, due_at_ms BIGINT NOT NULL,
                    created_at_ms BIGINT NOT NULL, ended_at_ms BIGINT)
                """,
                "CREATE INDEX apus_workflows_due ON apus_workflows (due_at_ms)",
                "CREATE INDEX apus_workflows_owner ON apus_workflows (owner) WHERE owner IS NOT NULL",
                "CREATE INDEX apus_workflows_parent ON apus_workflows (parent) WHERE parent IS NOT NULL",
                "CREATE INDEX apus_workflows_created ON apus_workflows (created_at_ms)",
                "CREATE INDEX apus_workflows_ended ON apus_workflows (ended_at_ms) WHERE ended_at_ms IS NOT NULL",
                "CREATE INDEX apus_workflows_stuck ON apus_workflows (name) WHERE phase = 'stuck'",
                """
                CREATE TABLE apus_workflow_events (
                    run TEXT NOT NULL, number BIGINT NOT NULL, kind TEXT NOT NULL, name TEXT NOT NULL,
                    value TEXT, error_code TEXT, error TEXT, PRIMARY KEY (run, number))
                """,
                """
                CREATE TABLE apus_workflow_signals (
                    run TEXT NOT NULL, number BIGINT NOT NULL, name TEXT NOT NULL, idempotency_key TEXT, payload TEXT,
                    sent_at_ms BIGINT NOT NULL, taken_at_ms BIGINT, PRIMARY KEY (run, number))
                """,
                """
                CREATE INDEX apus_workflow_signals_taken ON apus_workflow_signals (taken_at_ms)
                WHERE taken_at_ms IS NOT NULL
                """,
                """
                CREATE INDEX apus_workflow_signals_key ON apus_workflow_signals (run, idempotency_key)
                WHERE idempotency_key IS NOT NULL
                """,
                """
                CREATE INDEX apus_workflow_signals_waiting ON apus_workflow_signals (run, name, number)
                WHERE taken_at_ms IS NULL
                """,
            ]),
        SteadyClock.migration(table: table.clockTable),
        CrashLog.migration(group: "apus_workflow_crashes"),
        runnerMigration,
    ]

    static func violation(ofName name: String) -> String? {
        if name.isEmpty { return "is empty" }
        if name.utf8.count > maxNameBytes { return "has \(name.utf8.count) bytes, and may have \(maxNameBytes)" }
        return name.utf8.contains(0) ? "contains the character U+0000" : nil
    }

    static func check(_ name: String, as role: String) throws {
        if let problem = violation(ofName: name) { throw WorkflowError(.invalid, "\(role) \(problem)") }
    }

    /// Deletes the idempotency keys of the signals that were consumed 90 days before `time`, by runs that have started over.
    ///
    /// Other runs keep them to their end, because a sender may retry at any time. Only an endless run collects them without a bound.
    func purgeSignalKeys(before time: Int64) async throws {
        let endlessKeyMilliseconds: Int64 = 90 * 86_400_000
        try await database.purge(
            "apus_workflow_signals", keys: ["run", "number"], by: "taken_at_ms",
            where: """
                taken_at_ms < \(time - endlessKeyMilliseconds)
                AND (SELECT generation FROM apus_workflows WHERE id = apus_workflow_signals.run) > 1
                """)
    }
}
