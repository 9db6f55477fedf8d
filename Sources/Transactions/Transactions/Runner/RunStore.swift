import ApusPrimitives
import ApusSQL

/// The statements with which a runner finds, claims and releases the runs of a table, within one transaction.
///
/// Transactions are serializable, so the rows that it reads are still unclaimed when it writes them.
final class RunStore {
    let table: RunTable
    let runner: Runner
    let connection: any SQLConnection
    let now: Int64
    private let admission: RunAdmission?
    /// The passes of the runs that this transaction touches. They must be kept until its end.
    private(set) var passes: [String: any RunPass] = [:]

    init(_ table: RunTable, of runner: Runner, admission: RunAdmission?, in connection: any SQLConnection) {
        self.table = table
        self.runner = runner
        self.admission = admission
        self.connection = connection
        now = runner.clock.now()
    }

    /// Returns the rows that the gate admits. Each row has the run's ID in its first column.
    func admitted(_ rows: [SQLRow]) throws -> [SQLRow] {
        guard let admission else { return rows }
        let unknown: [String] = try rows.map { try $0.decode(at: 0) }.filter { passes[$0] == nil }
        passes.merge(try admission.passes(for: unknown, in: connection)) { held, _ in held }
        return try rows.filter { passes[try $0.decode(at: 0)] != nil }
    }

    /// Returns the queries for the claims of other runners that meet a condition.
    ///
    /// They avoid the part of the index that has this runner's claims, whose dead entries an old snapshot would keep.
    func foreignClaims(_ columns: SQLQuery, where condition: SQLQuery) -> SQLQuery {
        let head: SQLQuery = "SELECT \(columns) FROM \(table.name) WHERE \(RunTable.isClaimed) AND \(condition) AND"
        return
            "\(head) run < \(runner.lease.id) UNION ALL \(head) run > \(runner.lease.id) UNION ALL \(head) run IS NULL"
    }

    /// Reads the lanes of a plan and what limits them, in one round trip unless runs are held back.
    ///
    /// - Parameter isActive: returns whether a run is still executing here, although it is no longer claimed.
    func observe(_ plan: ClaimPlan, isActive: (String) -> Bool) throws -> ClaimPlan.Observation {
        var seen = ClaimPlan.Observation()
        let reads: [ClaimPlan.Read] = plan.reads
        let limited: [String] = plan.kinds.filter(\.limits.countsOtherRunners).map(\.name).sorted()
        let settings: [SQLQuery] =
            table.hasKindSettings ? ["SELECT name, is_paused, last_start_us FROM apus_run_kinds"] : []
        let claims: [SQLQuery] =
            limited.isEmpty
            ? []
            : [foreignClaims("name, COALESCE(claimed_tenant, tenant) AS tenant", where: "name IN (\(list: limited))")]
        let head: SQLQuery = laneHead
        let results: [[SQLRow]] = try connection.query(
            each: reads.map { query(of: $0, head: head, limit: $0.count + 1) } + settings + claims)
        for row in settings.isEmpty ? [] : results[reads.count] {
            let name: String = try row.decode("name")
            if try row.decode("is_paused", as: Int.self) == 1 { seen.pausedKinds.insert(name) }
            seen.lastStarts[name] = try row.decode("last_start_us", as: Int64.self)
        }
        for row in claims.isEmpty ? [] : results[results.count - 1] {
            try seen.foreignClaims[row.decode("name"), default: [:]][row.decode("tenant"), default: 0] += 1
        }
        // The gate gets all lanes together, because it may have to read the runs.
        _ = try admitted(Array(results.prefix(reads.count).joined()))
        var ids: Set<String> = []
        for (read, first) in zip(reads, results) {
            var rows: [SQLRow] = first
            var limit: Int = read.count + 1
            var found: ClaimPlan.Found = try candidates(among: rows, of: read.lane, isActive: isActive)
            while rows.count == limit, found.candidates.count <= read.count {
                limit *= 2
                rows = try connection.query(query(of: read, head: head, limit: limit))
                found = try candidates(among: rows, of: read.lane, isActive: isActive)
            }
            // Two IDs that differ only in their Unicode form are one key of a Swift dictionary, so they take turns.
            let distinct: [RunCandidate] = found.candidates.filter { ids.insert($0.id).inserted }
            seen.found[read.lane] = ClaimPlan.Found(
                candidates: distinct, hasHeldBack: found.hasHeldBack || distinct.count < found.candidates.count)
        }
        return seen
    }

    private var laneHead: SQLQuery {
        let bytes: SQLQuery = table.state.map { "octet_length(\($0))" } ?? "0"
        return """
            SELECT id, due_at_ms, \(bytes) AS bytes FROM \(table.name)
            WHERE \(RunTable.isReady) AND \(SkipMark.omits(runner.lease.id))
            """
    }

    private func query(of read: ClaimPlan.Read, head: SQLQuery, limit: Int) -> SQLQuery {
        """
        \(head) AND name = \(read.lane.name) AND priority = \(read.lane.priority) AND tenant = \(read.lane.tenant)
            AND due_at_ms >= \(read.from) ORDER BY due_at_ms LIMIT \(limit)
        """
    }

    private func candidates(among rows: [SQLRow], of lane: RunLane, isActive: (String) -> Bool) throws
        -> ClaimPlan.Found
    {
        // A ready run can seem early because the clocks of two processes differ.
        let latest: Int64 = runner.clock.now() + SteadyClock.toleranceMilliseconds
        var found = ClaimPlan.Found()
        for row in try admitted(rows) {
            let run = try RunCandidate(
                id: row.decode(at: 0), lane: lane, dueAt: row.decode(at: 1), bytes: row.decode(at: 2))
            if run.dueAt > latest {
                // It was postponed by a write that knows nothing of `is_ready`, such as one by hand.
                try connection.execute(each: ["UPDATE \(table.name) SET is_ready = 0 WHERE id = \(run.id)"])
            } else if !isActive(run.id) {
                found.candidates.append(run)
            }
        }
        found.hasHeldBack = found.candidates.count < rows.count
        return found
    }

    /// Claims the chosen runs with one statement, and returns their rows in the same order.
    func claim(_ choice: ClaimPlan.Choice) throws -> [SQLRow] {
        try connection.execute(each: choice.deferred) {
            "UPDATE \(table.name) SET tenant = \(RunLane.largeStates) WHERE id = \($0.id)"
        }
        try connection.execute(each: choice.lastStarts) {
            """
            INSERT INTO apus_run_kinds (name, is_paused, last_start_us) VALUES (\($0.kind), 0, \($0.time))
            ON CONFLICT (name) DO UPDATE SET last_start_us = excluded.last_start_us
            """
        }
        let head: SQLQuery = """
            UPDATE \(table.name) SET owner = \(runner.owner), run = \(runner.lease.id), token = token + 1, is_ready = 0,
                must_stop = 0, is_parked = 0, claimed_tenant = tenant, due_at_ms = \(runner.lease.expiry)\(table.onClaim)
            WHERE id =
            """
        let tail: SQLQuery = "RETURNING \(claimColumns)"
        let claims: [SQLQuery] = choice.runs.map { ("\(head) \($0.id) \(tail)" as SQLQuery).withoutResultLimit }
        return Array(try connection.query(each: claims).joined())
    }

    private var claimColumns: SQLQuery { "token, lost_claims, skipped_by, \(table.claimedColumns)" }

    /// Reads runs that were inserted as claimed, and asks the gate about them.
    ///
    /// - Returns: for each that exists, its row as `claim` returns it, with the further columns `is_own` and `may_start`.
    func rows(ofPromised ids: [String]) throws -> [SQLRow?] {
        let head: SQLQuery = """
            SELECT \(claimColumns), CASE WHEN run = \(runner.lease.id) AND token = 1 THEN 1 ELSE 0 END AS is_own,
                CASE WHEN must_stop = 1 OR next_due_at_ms IS NOT NULL OR \(RunPause.isPaused) THEN 0 ELSE 1 END AS may_start
            FROM \(table.name) WHERE id =
            """
        passes = try admission?.passes(for: ids, in: connection) ?? [:]
        return try connection.query(each: ids) { ("\(head) \($0)" as SQLQuery).withoutResultLimit }.map(\.first)
    }

    func admits(_ id: String) -> Bool { admission == nil || passes[id] != nil }

    /// Ends the claims of runs that have not begun, and gives them their earlier due times.
    func undo(_ claims: [RunClaim]) throws {
        try connection.execute(each: claims) { claim in
            """
            UPDATE \(table.name) SET \(Self.takeOver(in: table, isLost: false, dueAt: claim.run.dueAt))\(table.onUndo)
            WHERE id = \(claim.id) AND token = \(claim.token) AND run = \(runner.lease.id)
            """
        }
    }

    /// Returns the assignments that end a claim without its holder, and make the run due.
    ///
    /// - Parameter isLost: whether the claim counts toward `RunLimits.maxLostClaims`.
    static func takeOver(in table: RunTable, isLost: Bool, dueAt: Int64) -> SQLQuery {
        // A run that was cancelled or replaced meanwhile has its next due time, and begins a new count.
        """
        owner = NULL, run = NULL, is_ready = 0, due_at_ms = COALESCE(next_due_at_ms, \(dueAt)), next_due_at_ms = NULL,
        lost_claims = CASE WHEN next_due_at_ms IS NULL THEN lost_claims + \(isLost ? 1 : 0) ELSE 0 END\(table.onTakeOver)
        """
    }

    /// Changes the runs among `rows` that the gate admits, and returns those rows.
    @discardableResult
    func update(_ rows: [SQLRow], set assignments: SQLQuery) throws -> [SQLRow] {
        let rows: [SQLRow] = try admitted(rows)
        let head: SQLQuery = "UPDATE \(table.name) SET \(assignments) WHERE id ="
        try connection.execute(each: rows) { "\(head) \($0.values[0])" }
        return rows
    }

    /// Ends the claims that meet a condition, as far as the gate admits their runs, and returns their IDs and names.
    @discardableResult
    func takeOver(where condition: SQLQuery, isLost: Bool, except isActive: (String) -> Bool = { _ in false }) throws
        -> [SQLRow]
    {
        let claims: SQLQuery = "SELECT id, name FROM \(table.name) WHERE \(RunTable.isClaimed) AND \(condition)"
        let rows: [SQLRow] = try connection.query(claims.withoutResultLimit).filter { try !isActive($0.decode(at: 0)) }
        return try update(rows, set: Self.takeOver(in: table, isLost: isLost, dueAt: now))
    }

    /// Makes the stuck runs of these kinds due, unless they are parked for an operator. Returns their number.
    func retryStuck(_ names: [String]) throws -> Int {
        let stuck: SQLQuery = """
            SELECT id FROM \(table.name)
            WHERE phase = 'stuck' AND is_parked = 0 AND owner IS NULL AND name IN (\(list: names))
            """
        return try update(connection.query(stuck.withoutResultLimit), set: "\(table.onRestart), due_at_ms = \(now)")
            .count
    }
}
