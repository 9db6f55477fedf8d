import ApusPrimitives
import ApusSQL

/// What a runner learns about the work that no transaction of its own process has announced.
struct RunSurvey: Sendable {
    /// The due time of the earliest run that still waits for its time.
    var nextDue: Int64?
    /// Whether further timers are due already.
    var hasMore: Bool = false
    /// The IDs and names of the runs that were taken from runners whose leases have expired.
    var takenOver: [SQLRow] = []
}

extension RunStore {
    /// The largest number of timers that one transaction makes ready.
    private static let maxStaged: Int = 2_000

    /// Makes the runs ready whose time has come, and tells the scheduler which lanes have ready runs.
    ///
    /// - Parameters:
    ///   - since: limits the search to later timers, and leaves out the search for expired claims. Nil searches everything.
    ///   - scheduler: runs a closure on the scheduler. It may learn of lanes that a rollback leaves empty, which is harmless.
    func survey(since: Int64?, scheduler: ((inout RunScheduler) -> Void) -> Void) throws -> RunSurvey {
        var survey = RunSurvey()
        let timers: SQLQuery = "FROM \(table.name) WHERE \(RunTable.isTimer)"
        func dueTimers(_ limit: Int) -> SQLQuery {
            """
            SELECT id, name, priority, tenant, due_at_ms \(timers) AND due_at_ms BETWEEN \(since ?? .min) AND \(now)
            ORDER BY due_at_ms LIMIT \(limit)
            """
        }
        let hasExpired: SQLQuery = "due_at_ms <= \(now) AND \(RunLease.hasExpired(in: table, at: now))"
        let results: [[SQLRow]] = try connection.query(
            each: [
                SteadyClock.query(of: table.clockTable), dueTimers(Self.maxStaged),
                "SELECT due_at_ms \(timers) AND due_at_ms > \(now) AND due_at_ms < \(RunTable.never) ORDER BY due_at_ms LIMIT 1",
                priorityHeads,
            ] + (since == nil ? [foreignClaims("id, name, run", where: hasExpired)] : [])
                + (table.hasKindSettings ? [RunPause.pausedKinds] : []))
        let paused: [String] = try (table.hasKindSettings ? results[results.count - 1] : []).map {
            try $0.decode(at: 0)
        }
        scheduler { $0.beginSurvey(pausedKinds: Set(paused), at: now) }
        try findTenants(of: results[3], scheduler: scheduler)

        var due: [SQLRow] = results[1]
        var limit: Int = Self.maxStaged
        // The oldest timers may all be copies that the gate rejects.
        while due.count == limit, try admitted(due).isEmpty {
            limit *= 2
            due = try connection.query(dueTimers(limit))
        }
        let staged: [(lane: RunLane, dueAt: Int64)] = try update(due, set: "is_ready = 1").map {
            try (RunLane($0), $0.decode("due_at_ms"))
        }
        scheduler { for run in staged { $0.announce(run.lane, dueAt: run.dueAt) } }
        if since == nil { survey.takenOver = try takeOver(expired: results[4]) }

        survey.hasMore = due.count == limit || !survey.takenOver.isEmpty
        survey.nextDue = try survey.hasMore ? now : results[2].first?.decode(at: 0, as: Int64.self)
        let isNeeded: Bool = survey.nextDue != nil || !results[3].isEmpty
        try runner.clock.synchronize(with: results[0], of: table.clockTable, isNeeded: isNeeded, in: connection)
        return survey
    }

    /// - Parameter heads: for each kind and priority with ready runs, the row of its last tenant.
    private func findTenants(of heads: [SQLRow], scheduler: ((inout RunScheduler) -> Void) -> Void) throws {
        var priorities: [String: Set<Int>] = [:]
        var searches: [(head: RunLane, query: SQLQuery)] = []
        for head in try heads.map(RunLane.init) {
            priorities[head.name, default: []].insert(head.priority)
            var page: LaneRotation.Page?
            scheduler { page = $0.page(of: head.name, priority: head.priority) }
            guard let page else { continue }
            // No tenant sorts before the empty one, so the kind has no other.
            if head.tenant.isEmpty, page == .first {
                scheduler { $0.found([""], of: head.name, priority: head.priority, at: now) }
                continue
            }
            var below: SQLQuery?
            if case .below(let tenant) = page { below = "tenant < \(tenant)" }
            let level: SQLQuery = "name = \(head.name) AND priority = \(head.priority)"
            searches.append((head, tenantHeads(where: level, below: below)))
        }
        for (search, rows) in zip(searches, try connection.query(each: searches.map(\.query))) {
            let tenants: [String] = try rows.map { try $0.decode("tenant") }
            scheduler { $0.found(tenants, of: search.head.name, priority: search.head.priority, at: now) }
        }
        scheduler { $0.endSurvey(priorities: priorities) }
    }

    /// Counts the ready runs that were due before `time` and that no process has skipped, up to 10,000 of each kind.
    ///
    /// - Parameter isCounted: selects kinds by name. The runs of the others are not read.
    func countWaiting(since time: Int64, isCounted: (String) -> Bool) throws -> Int {
        let names: Set<String> = Set(try connection.query(priorityHeads).map { try $0.decode("name") })
        let counts: [[SQLRow]] = try connection.query(each: names.filter(isCounted).sorted()) {
            """
            SELECT COUNT(*) FROM (
                SELECT 1 FROM \(table.name)
                WHERE \(RunTable.isReady) AND name = \($0) AND due_at_ms <= \(time) AND skipped_by IS NULL LIMIT 10000) AS late
            """
        }
        return try counts.joined().reduce(0) { try $0 + $1.decode(at: 0, as: Int.self) }
    }

    /// The query for the last ready run of each kind and priority.
    private var priorityHeads: SQLQuery {
        // With one comparison of both columns, SQLite would seek by the name alone, and step through the rest.
        let lowerPriority: SQLQuery = lastReady(where: "name = \(head("name")) AND priority < \(head("priority"))")
        let next: SQLQuery = "COALESCE(\(lowerPriority), \(lastReady(where: "name < \(head("name"))")))"
        return heads(first: lastReady(where: "1 = 1"), next: next, limit: .max)
    }

    /// Returns the query for the last ready run of each tenant, within one kind and priority.
    private func tenantHeads(where level: SQLQuery, below: SQLQuery?) -> SQLQuery {
        heads(
            first: lastReady(where: "\(level) AND \(below ?? "1 = 1")"),
            next: lastReady(where: "\(level) AND tenant < \(head("tenant"))"), limit: LaneRotation.maxLanes)
    }

    /// Returns a query that jumps through the index of ready runs, from each `head` to the `next`.
    ///
    /// It goes backward, because runs leave a lane at its front, where an old snapshot keeps their index entries.
    private func heads(first: SQLQuery, next: SQLQuery, limit: Int) -> SQLQuery {
        """
        WITH RECURSIVE heads (head_id, place) AS (
            SELECT \(first), 1
            UNION ALL SELECT \(next), place + 1 FROM heads WHERE head_id IS NOT NULL AND place < \(limit))
        SELECT \(head("name")) AS name, \(head("priority")) AS priority, \(head("tenant")) AS tenant
        FROM heads WHERE head_id IS NOT NULL ORDER BY place
        """
    }

    private func head(_ column: SQLQuery) -> SQLQuery {
        "(SELECT head.\(column) FROM \(table.name) AS head WHERE head.id = heads.head_id)"
    }

    private func lastReady(where condition: SQLQuery) -> SQLQuery {
        """
        (SELECT id FROM \(table.name) WHERE \(RunTable.isReady) AND \(condition)
            ORDER BY name DESC, priority DESC, tenant DESC, due_at_ms DESC LIMIT 1)
        """
    }

    /// Ends the expired claims of other runners, and returns their rows.
    private func takeOver(expired rows: [SQLRow]) throws -> [SQLRow] {
        let rows: [SQLRow] = try admitted(rows)
        let leases: Set<String> = Set(try rows.compactMap { try $0.decode("run", as: String?.self) })
        let renewed: [String] = try leases.sorted().filter { try !RunLease.revoke($0, at: now, in: connection) }
        let lost: [SQLRow] = try rows.filter { try !renewed.contains($0.decode("run", as: String?.self) ?? "") }
        return try update(lost, set: Self.takeOver(in: table, isLost: true, dueAt: now))
    }
}

extension RunLane {
    /// Decodes the columns `name`, `priority` and `tenant`.
    init(_ row: SQLRow) throws {
        try self.init(name: row.decode("name"), priority: row.decode("priority"), tenant: row.decode("tenant"))
    }
}
