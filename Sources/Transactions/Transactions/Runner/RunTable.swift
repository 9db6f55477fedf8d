import ApusSQL

/// A table of runs, as far as the runner knows it. docs/internals/runner.md describes its columns.
///
/// A run that has not ended is in exactly one of three partial indexes: it waits for its time, it is ready and waits for a
/// claim, or it is claimed. A query must repeat the condition of an index to use it.
struct RunTable: Sendable {
    /// The due time of a run that no time makes due.
    static let never: Int64 = .max

    static let isTimer: SQLQuery = "is_ready = 0 AND owner IS NULL AND ended_at_ms IS NULL"
    static let isReady: SQLQuery = "is_ready = 1 AND owner IS NULL AND ended_at_ms IS NULL"
    static let isClaimed: SQLQuery = "owner IS NOT NULL"
    /// The assignments with which a holder gives up its claim, apart from the next due time.
    static let release: SQLQuery = "owner = NULL, run = NULL, lost_claims = 0, skipped_by = NULL, skip_reason = NULL"

    let name: SQLQuery
    /// The word for one of its runs, which also begins their names in the crash log.
    let noun: String
    let clockTable: String
    /// The column whose size counts against the memory for states, and from which a gate can read the partition key.
    var state: SQLQuery?
    /// Whether its kinds can be paused or have a rate.
    var hasKindSettings: Bool = false
    /// The columns that a claim returns for the driver.
    let claimedColumns: SQLQuery
    /// Further assignments of a claim, each with a comma before it.
    var onClaim: SQLQuery = ""
    /// Further assignments for a claim that its holder has not released, each with a comma before it.
    var onTakeOver: SQLQuery = ""
    /// Assignments beyond `onTakeOver` for a claim whose run has not begun, each with a comma before it.
    var onUndo: SQLQuery = ""
    /// The assignments, apart from the due time, that give a stuck run another try after a restart.
    let onRestart: SQLQuery
    /// The size of the values that a purge deletes with a run.
    let storedBytes: SQLQuery
    /// A further condition for the purge of an ended run.
    var isPurgeable: SQLQuery = "1 = 1"
    /// The tables whose rows name a run in their column `run`, and have no foreign key that deletes them.
    var children: [SQLQuery] = []

    /// Returns the condition for the unfinished runs that meet another one. It reads the three indexes, and no ended run.
    func isUnfinished(where condition: SQLQuery = "1 = 1") -> SQLQuery {
        let head: SQLQuery = "SELECT id FROM \(name) WHERE \(condition) AND"
        return """
            id IN (\(head) \(Self.isTimer) UNION ALL \(head) \(Self.isReady)
                UNION ALL \(head) \(Self.isClaimed) AND ended_at_ms IS NULL)
            """
    }

    /// Returns the statements that give a table the columns and indexes of the runner.
    ///
    /// The index of timers keeps the name of the index of due times, which `SagaCoordinator.compactMigration` expects.
    static func migrationStatements(for table: String) -> [SQLQuery] {
        let numbers: [String] = ["is_ready", "priority", "lost_claims", "must_stop", "is_parked"]
        let columns: [String] =
            numbers.map { "\($0) BIGINT NOT NULL DEFAULT 0" } + [
                "tenant TEXT NOT NULL DEFAULT ''", "claimed_tenant TEXT", "next_due_at_ms BIGINT", "skipped_by TEXT",
                "skip_reason TEXT",
            ]
        let others: [String] = [
            "DROP INDEX \(table)_due",
            "CREATE INDEX \(table)_due ON \(table) (due_at_ms) WHERE \(isTimer.sql)",
            "CREATE INDEX \(table)_ready ON \(table) (name, priority, tenant, due_at_ms) WHERE \(isReady.sql)",
            "CREATE INDEX \(table)_claims ON \(table) (run) WHERE \(isClaimed.sql)",
            "CREATE INDEX \(table)_skipped ON \(table) (name) WHERE skipped_by IS NOT NULL",
            "CREATE TABLE IF NOT EXISTS apus_leases (id TEXT NOT NULL PRIMARY KEY, expires_at_ms BIGINT NOT NULL)",
        ]
        return (columns.map { "ALTER TABLE \(table) ADD COLUMN \($0)" } + others).map { SQLQuery(unchecked: $0) }
    }
}
