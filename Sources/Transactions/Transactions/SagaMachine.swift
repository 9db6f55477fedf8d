import ApusPrimitives
import ApusResilience

/// The state machine of a saga: a value that turns events into actions.
///
/// It guarantees the following, in whatever order the events arrive:
/// - A step is recorded in the database before it starts, so that it can be compensated after a crash.
/// - Only one group of parallel steps runs forward at a time, and never while a compensation runs.
/// - A late, duplicate or outdated event changes nothing.
struct SagaMachine: Sendable {
    private enum Stage: Hashable, Sendable {
        /// The initial stage: the machine waits for the saga to be claimed.
        case idle
        /// The record is being saved. The actions in `next` wait until that save has finished.
        case saving(revision: Int, next: [Action])
        /// Steps are running. When one finishes or a retry is due, the machine normally moves on to `saving`.
        case working
        /// The final stage: this machine has stopped running the saga, even if the saga is unfinished.
        case left
    }

    private(set) var record: SagaRecord
    /// The first `markedSteps` steps of the saga are already saved as "may have run", so that a rollback after a crash
    /// would compensate them. These steps can skip the save that normally comes before a step starts.
    private(set) var markedSteps = 0
    private(set) var hasUnsavedProgress = false
    private let skipping: Skipping
    private let plans: [String: Plan]
    private let overdueAfter: Duration
    private var stage = Stage.idle
    private var running: [Work] = []
    /// Outcomes that arrived during a save. They are applied after it, so that `record` does not change while saving.
    private var pendingOutcomes: [(work: Work, outcome: Outcome)] = []
    private var isStopping = false
    private var isSaveRequested = false
    private var counter = 0

    init(
        record: SagaRecord, plans: [String: Plan], overdueAfter: Duration = .seconds(60), skipping: Skipping = .nothing
    ) {
        self.skipping = skipping
        self.overdueAfter = overdueAfter
        self.record = record
        self.plans = plans
    }

    /// The copy of `record` that is written to the database.
    ///
    /// After a crash, a rollback must compensate every step that may have run. To avoid a save before each step, this
    /// copy marks several upcoming steps as "may have run" in advance. Without a crash, a rollback uses the unmarked
    /// `record` in memory, and compensates only the steps that really began.
    var recordToSave: SagaRecord { record.marking(first: markedSteps) }

    /// - Parameter now: milliseconds since 1970.
    mutating func step(_ event: Event, at now: Int64, using random: inout some RandomNumberGenerator) -> [Action] {
        switch (event, stage) {
        case (.claimLost, .idle), (.claimLost, .saving), (.claimLost, .working):
            stage = .left
            return [.leave(.claimLost)]
        case (.stopRequested, _):
            isStopping = true
            return []
        case (.saveRequested, _):
            isSaveRequested = true
            return []
        case (.claimed(let postponed), .idle):
            return resume() ?? retry(unless: postponed, at: now, using: &random)
        case (.parked(let reason), .idle):
            return resume() ?? park(reason, at: now)
        case (.woke(let postponed), .working):
            return retry(unless: postponed, at: now, using: &random)
        case (.saved(let revision), .saving(let saving, let next)) where revision == saving:
            if case .leave = next.last {
                stage = .left
                return next
            }
            let begun = proceed(with: next)
            return pendingOutcomes.isEmpty ? begun : begun + applyOutcomes(at: now, using: &random)
        case (.finished(let ticket, let outcome), .working), (.finished(let ticket, let outcome), .saving):
            guard let position = running.firstIndex(where: { $0.ticket == ticket }) else { return [] }
            pendingOutcomes.append((running.remove(at: position), outcome))
            return stage == .working ? applyOutcomes(at: now, using: &random) : []
        default:
            return []
        }
    }

    /// Returns the steps to run now: those whose retry is due, and those that must check whether their signal has
    /// arrived.
    func dueSteps(at now: Int64) -> [Int] {
        record.openSteps.filter { record.steps[$0].retryAt ?? .max <= now || record.steps[$0].awaitsSignal }
    }

    /// Returns whether `outcome` is a success whose state changes do not conflict with those of a parallel step.
    func isSuccess(_ outcome: Outcome, of work: Work) -> Bool {
        guard case .succeeded(let changed) = outcome else { return false }
        return SagaState.merge(changed, from: work.state, into: record.state) != nil
    }

    /// Checks a claimed record. Returns nil if the saga can continue, and otherwise the actions that end the execution.
    private mutating func resume() -> [Action]? {
        if record.phase.isFinal || record.phase == .stuck {
            stage = .left
            return [.leave(record.phase == .stuck ? .stuck : .ended)]
        }
        if let mismatch = record.mismatch(with: plans) { return markStuck(mismatch) }
        for index in record.steps.indices where record.steps[index].phase == .running {
            // `retryAt` is set only between attempts. If it is nil, the previous execution stopped during an attempt,
            // and that attempt may have taken effect.
            if record.steps[index].retryAt == nil { record.steps[index].isUncertain = true }
        }
        return nil
    }

    /// Begins the attempts that are due.
    /// - Parameter postponed: the steps that must wait because their retry budget is empty, each with its delay.
    ///   Waiting does not count as an attempt. The delay gets random jitter, so that sagas do not all retry together.
    private mutating func retry(
        unless postponed: [Int: Duration], at now: Int64, using random: inout some RandomNumberGenerator
    ) -> [Action] {
        let due = dueSteps(at: now)
        for index in due {
            guard let wait = postponed[index], let policy = policy(of: index) else { continue }
            let spread =
                outageDelay(of: index, at: now, using: &random)?.milliseconds
                ?? Int64.random(in: 0...policy.maxDelay.milliseconds, using: &random)
            let reason = record.steps[index].error ?? "the retry budget allowed no further attempt"
            schedule(index, for: now + wait.milliseconds + spread, because: reason, at: now)
        }
        return advance(retrying: due.filter { postponed[$0] == nil }, at: now)
    }

    private mutating func applyOutcomes(at now: Int64, using random: inout some RandomNumberGenerator) -> [Action] {
        guard !pendingOutcomes.isEmpty else { return [] }
        var damage: String?
        var parkingReason: String?
        var maySkip = skipping != .nothing && !isSaveRequested && !isStopping
        for index in pendingOutcomes.indices {
            let (work, outcome) = pendingOutcomes[index]
            if case .unreadable(let message) = outcome { damage = message }
            if case .parked(let message) = outcome { parkingReason = message }
            if case .succeeded = outcome {
            } else {
                maySkip = false
                record.steps[work.index].note(outcome, of: work, at: now)
            }
            finish(work, outcome, at: now, using: &random)
        }
        pendingOutcomes.removeAll(keepingCapacity: true)
        if let parkingReason { return park(parkingReason, at: now) }
        return damage.map { markStuck($0) } ?? advance(maySkip: maySkip, at: now)
    }

    /// Picks the next steps to run. Normally the record is saved before they start, with those steps listed as "may
    /// have run". After a crash, recovery then knows which steps may need compensation.
    ///
    /// - Parameter maySkip: true omits the save if an earlier save already listed all of those steps as "may have run".
    private mutating func advance(retrying: [Int] = [], maySkip: Bool = false, at now: Int64) -> [Action] {
        for index in record.steps.indices where record.steps[index].role == .try && !isRunning(index) {
            if record.phase == .running, isTooLate(now, for: index) {
                fail(index, because: "the try did not succeed in time", at: now)
            }
        }
        let isCompensation = record.phase == .compensating
        if isCompensation {
            for index in record.steps.indices where record.steps[index].phase == .running && !isRunning(index) {
                record.steps[index].end(.failed, at: now)
            }
            // Compensation waits for the running actions, because their outcomes decide which steps must be undone.
            if running.contains(where: { !$0.isCompensation }) { return save(.kept, then: []) }
        }
        let open = record.openSteps
        if open.isEmpty { return end(isCompensation ? .compensated : .succeeded, at: now) }
        var (next, due, isBusy) = ([Action](), Int64?.none, !running.isEmpty)
        for index in open where !isRunning(index) {
            if becomesOverdue(index, at: now) { next.append(.alert(index: index)) }
            let retryAt = retrying.contains(index) ? nil : record.steps[index].retryAt
            if retryAt == nil, !isStopping {
                next.append(.run(begin(index, isCompensation: isCompensation, at: now)))
                isBusy = true
            } else {
                due = min(due ?? .max, retryAt ?? now)
            }
        }
        guard let due else {
            guard maySkip, !isCompensation, next.allSatisfy(isMarkedWork) else { return save(.kept, then: next) }
            hasUnsavedProgress = true
            return proceed(with: next)
        }
        if isBusy { return save(.kept, then: isStopping ? next : next + [.wake(at: due)]) }
        return save(.released(due: due), then: next + [.leave(isStopping ? .stopped : .waiting(until: due))])
    }

    private func isMarkedWork(_ action: Action) -> Bool {
        guard case .run(let work) = action else { return false }
        return work.index < markedSteps
    }

    private mutating func proceed(with next: [Action]) -> [Action] {
        stage = .working
        for case .run(let work) in next { running.append(work) }
        return next
    }

    private mutating func begin(_ index: Int, isCompensation: Bool, at now: Int64) -> Work {
        var step = record.steps[index]
        step.failures?.beginRetry(due: record.steps[index].retryAt, at: now)
        step.retryAt = nil
        step.startedAt = step.startedAt ?? now
        step.phase = isCompensation ? .compensating : .running
        if isCompensation { step.compensationAttempts += 1 } else { step.attempts += 1 }
        if step.mustEnd { step.mustEndSince = step.mustEndSince ?? now }
        record.steps[index] = step
        counter += 1
        return Work(
            index: index, isCompensation: isCompensation,
            attempt: isCompensation ? step.compensationAttempts : step.attempts, ticket: counter, state: record.state)
    }

    private mutating func becomesOverdue(_ index: Int, at now: Int64) -> Bool {
        guard record.steps[index].overdueAt == nil, let since = record.steps[index].mustEndSince,
            now - since >= overdueAfter.milliseconds
        else { return false }
        record.steps[index].overdueAt = now
        return true
    }

    private mutating func finish(
        _ work: Work, _ outcome: Outcome, at now: Int64, using random: inout some RandomNumberGenerator
    ) {
        let index = work.index
        switch outcome {
        case .unreadable, .parked:
            break
        case .succeeded(let changed):
            guard let merged = SagaState.merge(changed, from: work.state, into: record.state) else {
                // A parallel step changed the same field, so drop this result and leave the step to run again. Its side
                // effects have happened, which `isUncertain` records.
                markUncertain(work)
                return
            }
            record.state = merged
            record.steps[index].end(work.isCompensation ? .compensated : .succeeded, at: now)
            if !work.isCompensation {
                record.steps[index].error = nil
                record.steps[index].isUncertain = false
            }
        case .aborted(let reason, _) where record.steps[index].mustEnd:
            backOff(work, because: reason, decision: .retry, at: now, using: &random)
        case .aborted(let reason, let isFinal):
            // An aborted step may still take effect: in a try-confirm-cancel, a delayed duplicate of the `.try` request
            // can reserve a resource. Mark such a step as uncertain, so that the rollback compensates it. By default
            // only `.try` steps are marked, but the step's code can override the default with `isFinal`.
            let isCertain: Bool = isFinal ?? (record.steps[index].role != .try)
            if !isCertain { record.steps[index].isUncertain = true }
            fail(index, because: reason, at: now)
        case .failed(let message, let decision):
            markUncertain(work)
            backOff(work, because: message, decision: decision, at: now, using: &random)
        case .outage(let message, let decision):
            markUncertain(work)
            backOff(work, because: message, decision: decision, isOutage: true, at: now, using: &random)
        case .waits(let reason, let pause):
            markUncertain(work)
            if work.isCompensation {
                record.steps[index].compensationAttempts = 0
            } else {
                record.steps[index].attempts = 0
                record.steps[index].failures = nil
            }
            schedule(index, for: now + max(pause, .zero).milliseconds, because: reason, at: now)
        }
    }

    /// A failed compensation casts no doubt on the outcome of the action, which its next attempt reports to the peer.
    private mutating func markUncertain(_ work: Work) {
        if !work.isCompensation { record.steps[work.index].isUncertain = true }
    }

    private mutating func backOff(
        _ work: Work, because message: String, decision: RetryDecision, isOutage: Bool = false, at now: Int64,
        using random: inout some RandomNumberGenerator
    ) {
        guard let policy = policy(of: work.index) else { return }
        var asked = Duration.zero
        if case .retryAfter(let duration) = decision { asked = min(duration, policy.maxDelay) }
        var attempt = work.attempt
        if !record.steps[work.index].mustEnd {
            var failures = record.steps[work.index].failures ?? StepFailures()
            let isCounted = failures.record(
                isOutage: isOutage, hasDeadline: deadline(of: work.index) != nil, at: now)
            record.steps[work.index].failures = failures
            if !isCounted, let delay = outageDelay(of: work.index, at: now, using: &random) {
                // A requested delay must not cost the step its last attempts before the deadline.
                let wait: Duration = isTooLate(now + asked.milliseconds, for: work.index) ? delay : max(delay, asked)
                return schedule(work.index, for: now + wait.milliseconds, because: message, at: now)
            }
            attempt = failures.count
            if decision == .stop || attempt >= policy.maxAttempts { return fail(work.index, because: message, at: now) }
        }
        let delay = max(policy.delay(afterAttempt: attempt, using: &random), asked)
        schedule(work.index, for: now + delay.milliseconds, because: message, at: now)
    }

    private func outageDelay(of index: Int, at now: Int64, using random: inout some RandomNumberGenerator) -> Duration?
    {
        guard let failures = record.steps[index].failures, let policy = policy(of: index) else { return nil }
        return failures.outageDelay(policy: policy, deadline: deadline(of: index), at: now, using: &random)
    }

    private mutating func schedule(_ index: Int, for due: Int64, because message: String, at now: Int64) {
        if isTooLate(due, for: index) { return fail(index, because: message, at: now) }
        record.steps[index].error = message
        record.steps[index].retryAt = due
    }

    private mutating func fail(_ index: Int, because reason: String, at now: Int64) {
        record.steps[index].end(.failed, at: now)
        record.steps[index].error = reason
        guard record.phase == .running else { return }
        record.error = "\(record.steps[index].name): \(reason)"
        record.phase = .compensating
    }

    private func isRunning(_ index: Int) -> Bool { running.contains { $0.index == index } }

    private func policy(of index: Int) -> RetryPolicy? {
        plans[record.steps[index].name].map {
            record.steps[index].phase == .compensating ? $0.compensationRetry : $0.retry
        }
    }

    private func isTooLate(_ due: Int64, for index: Int) -> Bool {
        due > deadline(of: index) ?? .max
    }

    /// Returns the latest time at which the step's action may be retried, or nil if no deadline applies.
    private func deadline(of index: Int) -> Int64? {
        let step = record.steps[index]
        guard step.phase == .running, !step.mustEnd, let start = step.startedAt,
            let deadline = plans[step.name]?.deadline
        else { return nil }
        return start + deadline.milliseconds
    }

    private mutating func end(_ phase: SagaPhase, at now: Int64) -> [Action] {
        for index in record.steps.indices where record.steps[index].phase == .pending {
            record.steps[index].phase = .skipped
        }
        record.phase = phase
        record.endedAt = now
        return save(.released(due: .max), then: [.leave(.ended)])
    }

    /// Marks the saga as stuck until an operator resumes it, and abandons the attempts that still run.
    private mutating func park(_ reason: String, at now: Int64) -> [Action] {
        for index in record.steps.indices {
            let step: SagaStepRecord = record.steps[index]
            guard step.phase == .running || step.phase == .compensating, step.retryAt == nil else { continue }
            if record.steps[index].phase == .running { record.steps[index].isUncertain = true }
            record.steps[index].error = reason
            // When the saga is loaded again, a step that is under way without a `retryAt` looks as if a crash had
            // interrupted it. Set `retryAt`, so that resuming the saga does not count as another crash.
            record.steps[index].retryAt = now
        }
        record.isParked = true
        return markStuck(reason)
    }

    private mutating func markStuck(_ message: String) -> [Action] {
        record.stuckPhase = record.phase
        record.phase = .stuck
        record.error = message
        return save(.released(due: .max), then: [.leave(.stuck)])
    }

    private mutating func save(_ claim: Claim, then next: [Action]) -> [Action] {
        markedSteps = skipping == .steps && claim == .kept && record.phase == .running ? record.stepsBeforeDecision : 0
        hasUnsavedProgress = false
        isSaveRequested = false
        counter += 1
        stage = .saving(revision: counter, next: next)
        return [.save(revision: counter, claim)]
    }
}
