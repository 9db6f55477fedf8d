import ApusSQL
import Foundation

/// One attempt at a job, and at those that share its transaction.
///
/// They run one after the other, so each is as serializable as alone. When one fails, all are rolled back and run again, each
/// within a savepoint, which costs a round trip for each. If that fails too, they run alone.
final class PostgresBatch {
    static let maxCount = 128
    /// After this time, a pipelined batch frees its slot in the lane, so that other jobs can overtake it.
    private static let slow = Duration.milliseconds(20)
    /// Statements younger than this are left to finish, because cancelling one closes its connection.
    private static let worthCancelling = Duration.milliseconds(100)

    /// Nil once the batch has freed its slot in the lane.
    private(set) var lane: PostgresLane?
    private let route: PostgresJob.Route
    private let session: PostgresSession
    private let pool: PostgresPool
    private var jobs: [PostgresJob] = []
    private var current: Int = 0
    /// The jobs that were removed from the batch because one needs its own transaction.
    private var displaced: [PostgresJob] = []
    private(set) var error: (any Error)?
    /// The errors of the jobs that failed within their savepoints, by index in `jobs`.
    private var ownErrors: [Int: any Error] = [:]

    init(_ route: PostgresJob.Route, on session: PostgresSession, of pool: PostgresPool) {
        (self.route, lane, self.session, self.pool) = (route, route.lane, session, pool)
    }

    /// - Returns: the jobs that must run again; the others wait for `resumeCallers`.
    func run(beginningWith first: PostgresJob) -> [PostgresJob] {
        pool.expire()
        guard admit(first) else { return [] }
        do {
            if let id = try work() { try commit(id) }
            return displaced
        } catch {
            self.error = error
            return (session.isBroken && (error as? SQLError)?.code == .outcomeUnknown ? [] : recover()) + displaced
        }
    }

    func resumeCallers() {
        for (index, job) in jobs.enumerated() { job.caller.resume(error ?? ownErrors[index]) }
    }

    private func admit(_ job: PostgresJob) -> Bool {
        guard !job.isCancelled, job.hasBegun || job.caller.begin() else {
            job.caller.resume(CancellationError())
            return false
        }
        jobs.append(job)
        jobs[jobs.count - 1].hasBegun = true
        return true
    }

    private func admitCompanion() -> Bool {
        guard route.shares, let lane, jobs.count < Self.maxCount else { return false }
        while let job = pool.companion(in: lane) {
            if admit(job) { return true }
        }
        return false
    }

    /// - Returns: the ID of the transaction that is to be committed.
    private func work() throws -> String? {
        // Callers can cancel only the work, and not the commit or rollback that follows.
        let previous = session.givesUp
        session.givesUp = givesUp
        session.beforeChangingState = isolate
        defer {
            session.givesUp = previous
            session.beforeChangingState = nil
        }
        // All jobs join before the snapshot, or one would miss what any program has committed since.
        while admitCompanion() {}
        let settings = pool.target.settings
        let isAlone = route.isReadCommitted || settings.writesTakeTurns && settings.allWritersTakeTurns
        let begun = route.writes ? try session.beginWriting(inTurn: route.lane == .turn, isAlone: isAlone) : nil
        var replies: [(reply: PostgresReply, keep: (PostgresReply) -> Void)] = []
        func perform() throws {
            switch jobs[current].work {
            case .statement(let query, let keep): replies.append((try session.queue(query), keep))
            case .body(let body): try body(session)
            }
        }
        let hasSavepoints: Bool = jobs.count > 1 && jobs.contains(where: \.needsSavepoint)
        func performAll() throws {
            while current < jobs.count {
                if hasSavepoints { ownErrors[current] = try session.inSavepoint(perform) } else { try perform() }
                current += 1
            }
        }
        if hasSavepoints { try session.roundTrip() }
        if !route.writes, case .statement = jobs[0].work { try session.pinned(performAll) } else { try performAll() }
        // A commit cannot be cancelled and has a timeout, so only statements that cannot block may be sent with it.
        let mayDefer = isAlone && !route.mayIdle
        if route.writes && !mayDefer || !replies.isEmpty { try session.roundTrip() }
        for (reply, keep) in replies { keep(reply) }
        return try begun.map(session.confirm)
    }

    /// Gives the running job a transaction of its own. A reset after it would come too early for its deferred triggers.
    private func isolate() throws {
        guard jobs.count > 1 else { return }
        jobs[current].route.shares = false
        let kept: Int = current == 0 ? 1 : 0
        displaced = Array(jobs[kept...])
        jobs.removeSubrange(kept...)
        if jobs.isEmpty { throw session.fail(SQLError(.conflict, "the statement needs a transaction of its own")) }
    }

    private func givesUp(after waited: Duration) -> Bool {
        guard waited > Self.slow else { return false }
        if lane?.isPipelined == true, let lane = lane.take() { pool.leave(lane) }
        pool.expire()
        if let limit = pool.target.settings.maxSilence, waited > limit, !route.mayIdle { return true }
        return waited > Self.worthCancelling && jobs.contains(where: \.isCancelled)
    }

    private func commit(_ id: String) throws {
        let doubt = PostgresSession.Doubt(transaction: id, run: session.server.run)
        do {
            try session.commit()
        } catch  where session.isBroken {
            switch outcome(of: doubt) {
            case .committed: break
            case .rolledBack: throw error
            case .unknown:
                throw SQLError(
                    .outcomeUnknown, "the connection was lost during the commit; repeat it only if it is idempotent",
                    cause: error)
            }
        }
    }

    private func outcome(of doubt: PostgresSession.Doubt) -> PostgresSession.Outcome {
        let end = ContinuousClock.now + pool.target.settings.busyTimeout
        repeat {
            if let outcome = try? PostgresSession(pool.target).outcome(of: doubt) { return outcome }
            Thread.sleep(forTimeInterval: 0.1)
        } while ContinuousClock.now < end
        return .unknown
    }

    /// Returns the jobs to retry. It goes by the session's error, since a body may have wrapped that in its own.
    private func recover() -> [PostgresJob] {
        let (failure, wasShared) = (session.failure, jobs.count > 1)
        if wasShared { error = failure ?? error }
        if (failure?.cause as? PostgresError)?.isStalePlan == true { _ = session.lose() }
        session.rollBack()
        if failure?.code == .conflict, !jobs.isEmpty {
            // The winner may still be flushing its commit. A prepared winner also has to wait for its second phase.
            let doublings = route.writes ? min(jobs[0].conflicts, 5) : min(jobs[0].conflicts + 4, 7)
            usleep(.random(in: 0...500 << doublings))
        }
        var again: [PostgresJob] = []
        jobs.removeAll { job in
            if session.isBroken, job.isCancelled {
                job.caller.resume(CancellationError())
            } else {
                guard let next = job.again(after: failure, wasShared: wasShared) else { return false }
                again.append(next)
            }
            return true
        }
        return again
    }
}
