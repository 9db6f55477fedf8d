import ApusPrimitives
import ApusSQL

/// A queue of jobs. In a lane with few connections, jobs accumulate and share a round trip or a commit.
enum PostgresLane: Int, CaseIterable {
    /// Each job runs on its own connection.
    case open
    /// Single statements that read.
    case queries
    /// Single statements that write.
    case statements
    /// Transactions that run one at a time under the schema's advisory lock (`writesTakeTurns`).
    case turn

    /// The maximum number of connections that serve the lane concurrently.
    var width: Int {
        switch self {
        case .open: .max
        case .queries: 2
        case .statements, .turn: 1
        }
    }

    var isPipelined: Bool { self == .queries || self == .statements }
}

struct PostgresJob: Sendable {
    /// The work stores its result for `Caller.resume`, and may run more than once.
    enum Work: Sendable {
        case statement(SQLQuery, keep: @Sendable (PostgresReply) -> Void)
        case body(@Sendable (PostgresSession) throws -> Void)
    }

    struct Route: Sendable {
        var lane: PostgresLane
        /// Whether it runs in a serializable transaction that is committed for it.
        var writes = false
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
    /// After this many conflicts, a job moves to the `turn` lane instead of racing the other retries.
    static let conflictsBeforeTurn = 2

    let work: Work
    var route: Route
    let caller: Caller
    let submitted = ContinuousClock.now
    /// It overtakes the jobs that were submitted up to this long before it.
    var headStart: Duration = .zero
    var hasBegun = false
    /// Set once a job has failed in a transaction that this one shared.
    var needsSavepoint = false
    var losses = 0
    var conflicts = 0

    /// Jobs start in ascending order of this.
    var rank: ContinuousClock.Instant { submitted - headStart }

    var isCancelled: Bool { caller.isCancelled.withLock { $0 } }

    /// Returns the job to retry after a rollback, or nil if its caller should get the error.
    ///
    /// - Parameter failure: the session's error; nil if only a body has thrown.
    func again(after failure: SQLError?, wasShared: Bool) -> PostgresJob? {
        var job = self
        if failure?.code == .conflict {
            job.conflicts += 1
            if route.writes, route.lane != .turn, job.conflicts >= Self.conflictsBeforeTurn {
                job.route.lane = .turn
            }
            return job.conflicts < Self.maxConflicts ? job : nil
        }
        // Retried separately, each job would wait for the whole timeout again.
        if failure?.code == .busy, route.lane == .turn { return nil }
        if wasShared, route.writes, !needsSavepoint, failure?.isOfOneJob ?? true {
            job.needsSavepoint = true
            return job
        }
        if wasShared {
            job.route.shares = false
            if route.lane.isPipelined { job.route.lane = .open }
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
