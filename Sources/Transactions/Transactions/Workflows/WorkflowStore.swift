import ApusSQL
import Foundation

struct WorkflowClaim: Sendable {
    let id: String
    let workflow: String
    let fencingToken: Int64
    var wasStuck: Bool = false
    /// The workers that have skipped this run, because their version of the workflow's code cannot replay it.
    var mark: SkipMark?
    var pass: (any SagaPass)?
    /// The size of the values that a replay of the run loads.
    var historyBytes: Int = 0
}

/// Stores workflow runs.
///
/// Any worker may claim a run once the time in its `due_at_ms` column has come. For a waiting run, that is the time of
/// its timer or next attempt, or `never`. For a claimed run, it is the time at which the claim expires.
struct WorkflowStore: Sendable {
    /// Another worker has claimed the run in the meantime, or the run was cancelled.
    struct ClaimLost: Error {}

    static let never = Int64.max
    static let clockTable = "apus_workflow_clock"
    /// The maximum UTF-8 length of an ID, name or key. Two of them must fit in a PostgreSQL index entry (2,700 bytes).
    static let maxNameBytes = 1_000

    var database: any SQLDatabase
    let owner: String
    /// The clock for due times. It is protected against a system clock that is set back, and is kept in step with the
    /// other workers through the database.
    var clock: SteadyClock?
    /// A random ID for this process. If the worker's code cannot continue a run, the worker marks the run with this ID
    /// and skips the run. After a restart the ID is different, so the run is tried again, possibly with new code.
    let process: String = UUID().uuidString

    /// If a run's error starts with one of these prefixes, a worker with another version of the workflow's code may
    /// still be able to continue the run. The SQL in `claim` repeats the prefixes as LIKE patterns; keep them in sync.
    static let versionErrors: [String] = ["not deterministic: ", "cannot decode "]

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
        SteadyClock.migration(table: clockTable),
        CrashLog.migration(group: "apus_workflow_crashes"),
    ]

    static func violation(ofName name: String) -> String? {
        if name.isEmpty { return "is empty" }
        if name.utf8.count > maxNameBytes { return "has \(name.utf8.count) bytes, and may have \(maxNameBytes)" }
        return name.utf8.contains(0) ? "contains the character U+0000" : nil
    }

    static func check(_ name: String, as role: String) throws {
        if let problem = violation(ofName: name) { throw WorkflowError(.invalid, "\(role) \(problem)") }
    }

    /// Returns the SQL condition for runs whose claim expires after `time`. `due_at_ms` holds the claim's expiry. The
    /// `+ 0` stops SQLite from using the index on `due_at_ms`, which would scan all ended and delayed runs too.
    static func isClaimed(after time: Int64) -> SQLQuery { "owner IS NOT NULL AND due_at_ms + 0 > \(time)" }

    /// The SQL expression for the size of the values in the history of a row of `apus_workflows`.
    private static var historyBytes: SQLQuery {
        "(SELECT COALESCE(SUM(octet_length(value)), 0) FROM apus_workflow_events WHERE run = apus_workflows.id)"
    }

    /// Claims up to `limit` due runs of the workflows in `names`, oldest first.
    ///
    /// - Parameters:
    ///   - active: runs that this worker is still executing. They are not claimed, even if a clock jump made them due.
    ///   - skippedBefore: applies to runs that this worker requeued because its code could not replay them. Such a run
    ///     is claimed again only if it was requeued at or before this time. The delay gives workers with another
    ///     version of the code a chance to claim the run.
    /// - Returns: the claims, and when the next run is due.
    func claim(
        _ names: [String], except active: Set<String>, limit: Int, at now: Int64, until expiry: Int64,
        skippedBefore: Int64, admission: WorkflowAdmission? = nil
    ) async throws -> (claims: [WorkflowClaim], nextDue: Int64?) {
        let isWanted: @Sendable ([String]) -> SQLQuery = { "name IN (\(list: $0)) AND id NOT IN (\(list: active))" }
        let isUntried: SQLQuery = SkipMark.omits(process, in: "awaits")
        let isNotSkipped: SQLQuery = "(phase <> 'queued' OR \(isUntried))"
        // The UNION adds stuck runs that other workers could not replay or decode. This worker may have newer code.
        let due: @Sendable ([String], Int) -> SQLQuery = { names, limit in
            """
            SELECT id FROM (
                SELECT id FROM apus_workflows
                WHERE due_at_ms <= \(now) AND \(isWanted(names)) AND (\(isNotSkipped) OR due_at_ms <= \(skippedBefore))
                ORDER BY due_at_ms LIMIT \(limit)) AS oldest
            UNION ALL SELECT id FROM apus_workflows
            WHERE phase = 'stuck' AND owner IS NULL AND \(isWanted(names)) AND \(isUntried)
                AND (error LIKE 'not deterministic: %' OR error LIKE 'cannot decode %')
            LIMIT \(limit)
            """
        }
        // A cancelled run has lost its claim, but may still be executing here. So for the concurrency limits, count
        // this worker's `active` runs as well as the claimed ones.
        let isRunning: SQLQuery = """
            id IN (SELECT id FROM apus_workflows WHERE \(Self.isClaimed(after: now))
                UNION SELECT id FROM apus_workflows WHERE id IN (\(list: active)))
            """
        return try await database.transaction { connection in
            let selection: WorkflowAdmission.Selection? = try admission?.select(
                limit, of: names, isRunning: isRunning, in: connection, due: due)
            let chosen: SQLQuery = selection.map { "\(list: $0.passes.keys.sorted())" } ?? due(names, limit)
            let rows = try connection.query(
                """
                UPDATE apus_workflows SET owner = \(owner), token = token + 1, due_at_ms = \(expiry),
                    awaits = CASE WHEN \(SkipMark.exists(in: "awaits")) THEN awaits END,
                    phase = CASE phase WHEN 'stuck' THEN 'stuck' ELSE 'running' END
                WHERE id IN (\(chosen)) RETURNING id, name, token, phase, awaits, \(Self.historyBytes) AS bytes
                """)
            let claims = try rows.map {
                try WorkflowClaim(
                    id: $0.decode("id"), workflow: $0.decode("name"), fencingToken: $0.decode("token"),
                    wasStuck: $0.decode("phase", as: String.self) == "stuck",
                    mark: SkipMark($0.decode("awaits", as: String?.self)),
                    pass: selection?.passes[$0.decode("id", as: String.self)], historyBytes: $0.decode("bytes"))
            }
            let next: Int64? = try connection.queryValue(
                """
                SELECT due_at_ms FROM apus_workflows
                WHERE due_at_ms < \(Self.never) AND \(isWanted(selection?.names ?? names)) AND \(isNotSkipped)
                ORDER BY due_at_ms LIMIT 1
                """)
            try clock?.synchronize(in: connection, isNeeded: next != nil)
            return (claims, selection?.isHeldBack == true ? now + WorkflowAdmission.retryMilliseconds : next)
        }
    }

    /// Writes `progress` and applies `change` to the run's row, in one transaction.
    ///
    /// - Throws: `ClaimLost`, or what the database throws.
    func write(
        _ progress: WorkflowProgress, under claim: WorkflowClaim, at now: Int64,
        _ change: @escaping @Sendable (WorkflowRow) throws -> WorkflowRow.Transition
    ) async throws -> WorkflowRow.Transition {
        let pending = try progress.pending.map(WorkflowCoding<WorkflowStatus.Pending>().encode)
        return try await database.transaction { connection in
            let count = try connection.execute(
                "UPDATE apus_workflows SET phase = 'running', error = NULL, pending = \(pending) WHERE \(held(claim))")
            guard count == 1 else { throw ClaimLost() }
            let row = WorkflowRow(id: claim.id, connection: connection, now: now)
            try row.append(progress.events, after: progress.position)
            let transition = try change(row)
            if case .continues(let event?) = transition {
                try row.append([event], after: progress.position + progress.events.count)
                try connection.execute("UPDATE apus_workflows SET pending = NULL WHERE id = \(claim.id)")
            }
            return transition
        }
    }

    /// Releases the claim if this worker still holds it, and leaves the history unchanged.
    func release(_ claim: WorkflowClaim, until due: Int64, stuckBecause reason: String? = nil) async throws {
        let phase: WorkflowStatus.Phase = reason == nil ? .queued : .stuck
        try await database.execute(
            """
            UPDATE apus_workflows SET phase = \(phase.rawValue), error = \(reason), owner = NULL, due_at_ms = \(due)
            WHERE \(held(claim))
            """)
    }

    /// Marks the run as stuck. It is not retried until a worker restarts or an operator intervenes.
    ///
    /// This works even after the claim was released. Nothing happens if the run has since been claimed again or has
    /// ended.
    func markStuck(_ claim: WorkflowClaim, because reason: String) async throws {
        try await database.execute(
            """
            UPDATE apus_workflows SET phase = 'stuck', error = \(reason), owner = NULL, awaits = NULL, due_at_ms = \(Self.never)
            WHERE id = \(claim.id) AND token = \(claim.fencingToken) AND ended_at_ms IS NULL
            """)
    }

    /// Releases the claims that this worker (`owner`) left behind before its restart. It also makes stuck runs due
    /// immediately, because the restart may have deployed code that can continue them.
    func takeOver(_ names: [String], at now: Int64) async throws {
        try await database.transaction { connection in
            try clock?.synchronize(in: connection, isNeeded: false)
            try clock?.markAsUsed(in: connection)
            try connection.execute("UPDATE apus_workflows SET owner = NULL, due_at_ms = \(now) WHERE owner = \(owner)")
            try connection.execute(
                """
                UPDATE apus_workflows SET due_at_ms = \(now)
                WHERE phase = 'stuck' AND owner IS NULL AND name IN (\(list: names))
                """)
        }
    }

    /// Deletes up to `limit` runs that ended before `time`, and returns their count. Skips child runs that still have a
    /// parent.
    ///
    /// The idempotency keys of consumed signals stay as long as their run, because a sender may retry at any time. Only a run
    /// that starts over can collect them without a bound, so it loses those that were consumed 90 days before `time`.
    func purge(before time: Int64, limit: Int) async throws -> Int {
        let endlessKeyMilliseconds: Int64 = 90 * 86_400_000
        try await database.purge(
            "apus_workflow_signals", keys: ["run", "number"], by: "taken_at_ms",
            where: """
                taken_at_ms < \(time - endlessKeyMilliseconds)
                AND (SELECT generation FROM apus_workflows WHERE id = apus_workflow_signals.run) > 1
                """)
        let isOld: SQLQuery = "ended_at_ms < \(time) AND parent IS NULL"
        let ended: [SQLRow] = try await database.query(
            """
            SELECT id, octet_length(input) + COALESCE(octet_length(output), 0) + \(Self.historyBytes) AS apus_bytes
            FROM apus_workflows WHERE \(isOld) ORDER BY ended_at_ms LIMIT \(limit)
            """)
        for run in try ended.splitBySize() {
            try await database.transaction { connection in
                for id in run.map({ $0["id"] }) {
                    // Another worker may have purged the run, and a new one may have its ID.
                    guard try connection.execute("DELETE FROM apus_workflows WHERE id = \(id) AND \(isOld)") == 1 else {
                        continue
                    }
                    try connection.execute("DELETE FROM apus_workflow_events WHERE run = \(id)")
                    try connection.execute("DELETE FROM apus_workflow_signals WHERE run = \(id)")
                }
            }
        }
        return ended.count
    }

    /// Counts the stuck runs and the overdue runs. A run is overdue if it was due before `time` and is still unclaimed.
    ///
    /// - Parameter limited: the workflows with a concurrency limit. While such a workflow has a claimed run, its other
    ///   runs may just be waiting for a free slot. They do not count as overdue.
    func countStuckAndOverdue(dueBefore time: Int64, limited: [String]) async throws -> (stuck: Int, overdue: Int) {
        try await database.read { connection in
            let stuck: Int? = try connection.queryValue("SELECT COUNT(*) FROM apus_workflows WHERE phase = 'stuck'")
            let busy: SQLQuery = "SELECT name FROM apus_workflows WHERE \(Self.isClaimed(after: time))"
            let isLate: SQLQuery = "due_at_ms < \(time) AND name NOT IN (\(busy) AND name IN (\(list: limited)))"
            let overdue: Int? = try connection.queryValue("SELECT COUNT(*) FROM apus_workflows WHERE \(isLate)")
            return (stuck ?? 0, overdue ?? 0)
        }
    }

    func held(_ claim: WorkflowClaim) -> SQLQuery {
        "id = \(claim.id) AND token = \(claim.fencingToken) AND owner = \(owner)"
    }
}
