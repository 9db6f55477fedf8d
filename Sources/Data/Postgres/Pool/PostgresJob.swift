import ApusPrimitives
import ApusSQL

/// A queue of jobs. In a lane with few connections, jobs accumulate and share a round trip or a commit.
enum PostgresLane: Int, CaseIterable {
    /// Each job runs on its own connection, except that the reads which wait for one form a `ReadGroup`.
    case open
    /// Single statements that read.
    case queries
    /// Single statements that write.
    case statements
    /// Transactions that run under the schema's advisory lock (`writesTakeTurns`).
    case turn
    /// Transactions that have been too slow for that.
    case beside
    /// Transactions that have met a locked row. One waits for it outside the turn, and all then return to a group.
    case blocked
    /// Transactions that wait for those beside the turn, which must not hold up the groups.
    case exclusive
    /// The search for frozen holders of locks.
    case eviction

    /// The maximum number of connections that serve the lane concurrently.
    var width: Int {
        switch self {
        case .open, .beside: .max
        case .queries: 2
        case .statements, .turn, .blocked, .exclusive, .eviction: 1
        }
    }

    var isPipelined: Bool { self == .queries || self == .statements }
}

struct PostgresJob: Sendable {
    /// The work stores its result for `Caller.resume`, and may run more than once.
    enum Work: Sendable {
        case statement(SQLQuery, keep: StatementResult.Keep)
        case body(@Sendable (PostgresSession) throws -> Void)
        /// A body that needs only a connection, and so can run in a group.
        case transaction(SQLBody)
        /// A body that runs on one snapshot, which other reads may share.
        case read(SQLBody)
    }

    struct Route: Sendable {
        var lane: PostgresLane
        /// Whether it runs in a serializable transaction that is committed for it.
        var writes = false
        /// Nil if it does not take the schema's lock.
        var turn: PostgresTurn?
        /// Whether it may run in one transaction with others of its lane.
        var shares = false
        /// Whether it is exempt from `maxSilence`.
        var mayIdle = false
        /// Whether its transaction is `READ COMMITTED` instead.
        var isReadCommitted: Bool = false
        var use: PostgresDatabase.Use = .brief
    }

    struct Caller: Sendable {
        /// Returns false if the caller has been cancelled.
        let begin: @Sendable () -> Bool
        /// Resumes the caller with an error, or with nil on success.
        let resume: @Sendable ((any Error)?) -> Void
        let isCancelled: Locked<Bool>
    }

    /// Bounds the retries of a body that breaks its own connection.
    static let maxLosses = 3
    static let maxConflicts = 100
    /// After this many conflicts, a job moves to the `exclusive` lane instead of racing the other retries.
    static let conflictsBeforeTurn = 2

    let work: Work
    var route: Route
    let caller: Caller
    var submitted = ContinuousClock.now
    /// It overtakes the jobs that were submitted up to this long before it.
    var headStart: Duration = .zero
    var hasBegun = false
    /// Its part in the group that it has joined last.
    var member: GroupMember?
    var losses = 0
    var conflicts = 0
    var conflictsBeside: Int = 0

    /// Jobs start in ascending order of this.
    var rank: ContinuousClock.Instant { submitted - headStart }

    var isCancelled: Bool { caller.isCancelled.withLock { $0 } }

    /// Resumes the caller once no run of the body is left.
    func resume(_ error: (any Error)?) {
        guard let member else { return caller.resume(error) }
        member.discardRun { [caller] in caller.resume(error) }
    }

    mutating func joinGroup() -> GroupMember {
        if let member { return member }
        let joined: GroupMember =
            switch work {
            case .statement(let query, let keep): GroupMember(.statement(query, keep: keep))
            case .transaction(let body): GroupMember(.body(body))
            case .body, .read: preconditionFailure("a job that cannot write in a group has the route of one")
            }
        member = joined
        return joined
    }

    /// Returns the job to queue again, or nil if it has not left its group.
    func afterLeavingGroup() -> PostgresJob? {
        var job = self
        switch member?.outcome {
        case .done, nil: return nil
        case .postponed:
            // Behind those that have arrived since, which may be quick.
            job.submitted = .now
            return job
        case .stale: break
        case .blocked: job.move(to: .blocked)
        case .slow: job.move(to: .beside)
        case .exclusive: job.move(to: .exclusive)
        case .stateful: job.stopSharing()
        }
        member?.run?.revoke()
        return job
    }

    func asLongRead() -> PostgresJob {
        var job = self
        job.stopSharing()
        job.route.use = .reading
        return job
    }

    private mutating func stopSharing() {
        route.shares = false
        if route.lane.isPipelined { route.lane = .open }
    }

    /// Gives a transaction with `writesTakeTurns` the route of one of its lanes.
    mutating func move(to lane: PostgresLane) {
        let (turn, use): (PostgresTurn, PostgresDatabase.Use) =
            switch lane {
            case .turn: (.grouped, .brief)
            case .exclusive: (.exclusive, .brief)
            case .blocked: (.waiting, .slow)
            default: (.beside, .slow)
            }
        route = Route(lane: lane, writes: true, turn: turn, shares: lane == .turn, use: use)
    }

    /// Returns the job to retry after a rollback, or nil if its caller should get the error.
    ///
    /// - Parameter failure: the session's error; nil if only a body has thrown.
    func again(after failure: SQLError?, wasShared: Bool, wasSilent: Bool) -> PostgresJob? {
        var job = self
        member?.outcome = nil
        if route.lane == .blocked, failure?.code != .busy, failure?.code != .unavailable {
            // The row is free now. Only a run in the turn decides the outcome.
            job.move(to: .turn)
            return job
        }
        if route.turn == .beside, failure?.code == .conflict || failure?.code == .needsOwnTransaction {
            job.conflictsBeside += 1
            if job.conflictsBeside >= TurnLimits.conflictsBeside || failure?.code != .conflict {
                job.move(to: .exclusive)
            }
            return job
        }
        if failure?.code == .conflict {
            job.conflicts += 1
            if route.writes, route.turn == nil, job.conflicts >= Self.conflictsBeforeTurn {
                job.route.lane = .exclusive
                job.route.turn = .exclusive
            }
            return job.conflicts < Self.maxConflicts ? job : nil
        }
        // Retried separately, each job would wait for the whole timeout again.
        if failure?.code == .busy, route.turn != nil { return nil }
        if wasShared {
            job.stopSharing()
            return job
        }
        if failure?.code.isTurnLimit == true || wasSilent && route.turn == .grouped {
            job.move(to: failure?.code == .blocked ? .blocked : .beside)
            return job
        }
        if (failure?.cause as? PostgresError)?.isStalePlan == true {
            // After a migration, the job may meet the old plan once in each connection of the pool.
            job.conflicts += 1
            return job.conflicts < Self.maxConflicts ? job : nil
        }
        guard failure?.code == .unavailable else { return nil }
        job.losses += 1
        return job.losses < Self.maxLosses ? job : nil
    }
}
