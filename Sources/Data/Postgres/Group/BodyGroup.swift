import ApusPrimitives
import ApusSQL
import Dispatch

/// Runs bodies in one open transaction with the effect of running them one after the other, in few round trips.
///
/// The bodies first rehearse together. Then their records are sent in order and compared with the results, and a body that
/// still waits continues on the session at its place. docs/internals/writes.md explains why this is serializable.
// Safe: a body's thread uses it only in `BodyRun.withSession`, during which `run` waits for that body.
final class BodyGroup: @unchecked Sendable {
    /// A step that has been queued, and whose result is not confirmed yet.
    struct Sent {
        let member: GroupMember
        let step: BodyRecord.Step
        let replies: [PostgresReply]
        /// Whether it stands for the insertions of several steps, which may be those of later members too.
        var isMerged: Bool = false
    }

    /// The members that one rollback would undo.
    struct Segment {
        let savepoint: PostgresSession.Savepoint
        var members: [GroupMember] = []
    }

    /// How long a text is kept out of rehearsals after its results were of no use, as those of a hot row are.
    static let avoidance: Duration = .seconds(1)
    /// After this many rollbacks, each member is confirmed before the next is sent, so that none is sent many times.
    private static let maxOptimisticFaults: Int = 2
    /// After this many members have been too slow, those that still need the session are postponed.
    private static let maxDelays: Int = 2
    private static let maxUnconfirmed: Int = 256
    private static let tick: DispatchTimeInterval = .milliseconds(10)

    let session: PostgresSession
    let members: [GroupMember]
    /// Whether a body has started it, and not the pool.
    let isInner: Bool
    /// Whether it is under the `TurnLimits`.
    let isLimited: Bool
    var segments: [Segment] = []
    var unconfirmed: [Sent] = []
    /// The members that are still to be placed, the next one last.
    var remaining: [GroupMember] = []
    var faults: Int = 0
    var delays: Int = 0
    var mergesInsertions: Bool = true
    /// The text of a statement for each time that it has been too slow.
    var slowTexts: [String] = []
    var hasMetLock: Bool = false
    /// Whether a member that would change the state of the session leaves instead.
    let rejectsState: Bool
    private let began: ContinuousClock.Instant = .now
    /// Whether the next member may join the last segment.
    private var isSegmentOpen: Bool = false
    /// Whether a body has had the session, by `wasLeftOver`. One of each kind gets it however late it is, so none starves.
    private var served: Set<Bool> = []
    /// The member that has the session, and since when.
    private var current: (member: GroupMember, since: ContinuousClock.Instant)?

    init(of members: [GroupMember], on session: PostgresSession, isInner: Bool) {
        self.session = session
        self.members = members
        self.isInner = isInner
        rejectsState = isInner || members.count > 1
        isLimited = session.limitedAfter != nil
    }

    /// Whether the last round trip can be that of the commit: an error there is then one of the only member.
    private var mayLeaveUnconfirmed: Bool {
        members.count == 1 && members[0].run != nil && members[0].error == nil && faults == 0 && !members[0].hasPaused
            && unconfirmed.allSatisfy { if case .blind = $0.step { true } else { false } }
    }

    /// The gathered items of the members that have succeeded, in the order in which those were placed.
    var gathered: [SQLGathered] {
        segments.flatMap(\.members).flatMap { member -> [SQLGathered] in
            if case .done(nil) = member.outcome { member.run?.gathered ?? [] } else { [] }
        }
    }

    /// Gives every member an outcome.
    ///
    /// - Parameter commitsNext: whether statements may be left queued, to be sent with the commit.
    /// - Throws: an error that ends the whole transaction.
    func run(commitsNext: Bool) throws {
        let previous: Bool = session.rejectsState
        session.rejectsState = rejectsState
        defer { session.rejectsState = previous }
        var wave: [GroupMember] = members
        while !wave.isEmpty { wave = try run(wave, commitsNext: commitsNext) }
    }

    /// Rehearses and places members, and returns those that are to rehearse again in this transaction.
    private func run(_ wave: [GroupMember], commitsNext: Bool) throws -> [GroupMember] {
        for member in wave {
            member.outcome = nil
            if let run = member.run, run.isRevoked, run.isStopped { member.run = nil }
        }
        let isFresh: Bool = wave.allSatisfy { $0.run == nil }
        try rehearse(wave)
        // Those that were left over are probably slow, so they must not make the others late again.
        let open: [GroupMember] = wave.filter { $0.outcome == nil }
        let ordered: [GroupMember] = open.filter { !$0.wasLeftOver } + open.filter(\.wasLeftOver)
        let putOff: [GroupMember] = discardStaleRuns(of: ordered)
        for member in putOff { member.outcome = .stale }
        remaining = ordered.filter { $0.outcome == nil }.reversed()
        repeat {
            while let member = remaining.popLast() {
                try place(member)
                if faults >= Self.maxOptimisticFaults { try settle() }
            }
            if commitsNext, isFresh, mayLeaveUnconfirmed { return [] }
            try settle()
        } while !remaining.isEmpty
        // The pool's next group has a rehearsal anyway, which they join without delaying this commit.
        return isInner ? putOff : []
    }

    /// Opens a segment for `member`, or adds it to the last one.
    func join(_ member: GroupMember?, alone: Bool) throws {
        if alone && segments.last?.members.isEmpty != true || !isSegmentOpen {
            segments.append(Segment(savepoint: try session.queueNewSavepoint()))
        }
        if let member { segments[segments.count - 1].members.append(member) }
        isSegmentOpen = !alone
    }

    /// Undoes the segment at `index` and all later ones, and returns their members.
    func undo(from index: Int) throws -> [GroupMember] {
        let undone: [GroupMember] = segments[index...].flatMap(\.members)
        try session.queueRollback(to: segments[index].savepoint)
        segments.removeSubrange((index + 1)...)
        segments[index].members = []
        unconfirmed = []
        if hasMetLock { try session.queue(command: "SET LOCAL lock_timeout = \(TurnLimits.furtherLock.milliseconds)") }
        isSegmentOpen = true
        return undone
    }

    private func place(_ member: GroupMember) throws {
        if isKnownToBeSlow(member) { return member.outcome = .slow }
        if try sendTogether(member) { return }
        guard case .body(let body) = member.work else {
            guard let (query, keep) = member.statement else { return }
            return try send([.statement(query, keep: keep)], of: member, endingWith: nil)
        }
        if let run = member.run, !run.isRevoked, case .ended(let error) = run.phase {
            return try send(run.record.steps, of: member, endingWith: error)
        }
        if let run = member.run, run.needsExclusiveTurn { return member.outcome = .exclusive }
        let isLate: Bool = delays >= Self.maxDelays || timeInTurn(since: began) > TurnLimits.group
        if isLimited, !served.insert(member.wasLeftOver).inserted, isLate {
            member.wasLeftOver = true
            return member.outcome = .postponed
        }
        if let run = member.run, run.isRevoked {
            guard waitUntilStopped([run]) else { return member.outcome = .postponed }
            member.run = nil
        }
        try join(member, alone: true)
        guard try queue(member.run?.record.steps ?? [], of: member) else { return }
        current = (member, .now)
        defer { current = nil }
        member.run?.grant(self)
        let run: BodyRun = member.run ?? .start(body, in: self, isAtItsPlace: true, isEager: member.isEager)
        member.run = run
        try finish(member, after: run, wasInterrupted: !waitForEnd(of: run, member))
    }

    /// Queues all statements of a member that has ended.
    private func send(_ steps: [BodyRecord.Step], of member: GroupMember, endingWith error: (any Error)?) throws {
        let mustUndo: Bool = error != nil && member.run?.record.hasWrites == true
        try join(member, alone: mustUndo || member.needsOwnSavepoint || faults >= Self.maxOptimisticFaults)
        guard try queue(steps, of: member) else { return }
        if mustUndo, let segment = segments.last { try session.queueRollback(to: segment.savepoint) }
        member.outcome = .done(error)
    }

    /// Returns false if the session has failed, which has then been dealt with.
    private func queue(_ steps: [BodyRecord.Step], of member: GroupMember) throws -> Bool {
        do {
            for step in steps {
                let replies: [PostgresReply] =
                    switch step {
                    case .read(let query, _), .statement(let query, _): [try session.queue(query)]
                    case .write(let query, _): [try session.queue(query.ignoringRows)]
                    case .blind(let queries): try session.queue(mixed: queries).map(\.reply)
                    }
                unconfirmed.append(Sent(member: member, step: step, replies: replies))
            }
            return true
        } catch {
            // Preparing a statement takes a round trip, in which any earlier one may have failed.
            try settle(blaming: member, for: error)
            return false
        }
    }

    /// Leaves out the wait for the turn.
    private func timeInTurn(since start: ContinuousClock.Instant) -> Duration {
        session.limitedSince.map { .now - max($0, start) } ?? .zero
    }

    /// Whether it has a statement whose text has been too slow twice, and so need not be tried.
    private func isKnownToBeSlow(_ member: GroupMember) -> Bool {
        guard slowTexts.count >= 2 else { return false }
        var queries: [SQLQuery] = []
        if case .statement(let query, _) = member.work { queries = [query] }
        if let run = member.run, run.isStopped { queries = run.record.steps.compactMap(\.query) + [run.latest ?? ""] }
        return queries.map(\.sql).contains { text in slowTexts.count { $0 == text } >= 2 }
    }

    /// Returns false if it has taken the session away from the body instead.
    private func waitForEnd(of run: BodyRun, _ member: GroupMember) -> Bool {
        let ended = DispatchSemaphore(value: 0)
        run.whenStopped { ended.signal() }
        while ended.wait(timeout: isLimited ? .now() + Self.tick : .distantFuture) == .timedOut {
            let replayLimit: Duration? = member.hasPaused ? nil : TurnLimits.firstPause
            if run.interrupt(after: TurnLimits.pause, replayLimit: replayLimit) { return false }
        }
        return true
    }

    /// Waits for as long as any of the runs makes progress, and returns whether all are waiting or have ended.
    func waitUntilStopped(_ runs: [BodyRun]) -> Bool {
        let busy = DispatchGroup()
        for run in runs {
            busy.enter()
            run.whenStopped { busy.leave() }
        }
        var stopped: Int = 0
        let pause: DispatchTimeInterval = .milliseconds(Int(TurnLimits.firstPause.milliseconds))
        while busy.wait(timeout: isLimited ? .now() + pause : .distantFuture) == .timedOut {
            let count: Int = runs.count(where: \.isStopped)
            if count == stopped { return false }
            stopped = count
        }
        return true
    }
}

/// The methods that a body calls through its connection, while it has the session.
extension BodyGroup {
    /// Whether the body may go on without the result of a write.
    var mayDefer: Bool { unconfirmed.count < Self.maxUnconfirmed }

    func expect(_ step: BodyRecord.Step, from replies: [PostgresReply]) {
        if let current { unconfirmed.append(Sent(member: current.member, step: step, replies: replies)) }
    }

    /// - Throws: `tooSlow` once the body has had the session for longer than `limit`, however quick its statements are.
    func checkTime(against limit: Duration) throws {
        guard isLimited, session.failure == nil, let current, timeInTurn(since: current.since) > limit else { return }
        throw session.fail(SQLError(.tooSlow, "the transaction has had the turn for too long"))
    }

    /// Returns whether all results so far are the expected ones.
    func confirmReceived() -> Bool {
        guard let fault = firstFault() else { return true }
        // The body gets this error from the statement that it has waited for.
        guard fault.member === current?.member, case .blind = fault.step else { return false }
        unconfirmed = []
        return true
    }
}
