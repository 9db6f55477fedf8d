import ApusObservability
import ApusPrimitives
import ApusResilience
import ApusSQL
import Logging

/// Runs one claimed saga: performs the actions of its state machine, and feeds the results back to it.
///
/// Only one task uses an execution at a time. Most of the logic is in synchronous `@inline(never)` functions, which
/// keeps the async stack frames small. Above a kilobyte of such frames, Swift would allocate extra memory for the task.
final class SagaExecution {
    /// The result of a child task: an attempt has finished, or the timer for a parallel step's retry has fired.
    private enum Report: Sendable {
        case finished(SagaAttempt, SagaMachine.Outcome)
        case woke(for: Int64)
    }

    private enum Next {
        case save(SagaStore.Save, revision: Int)
        /// Run this attempt in the current task, because no other attempt runs at the same time.
        case run(SagaAttempt)
        case report
        case leave(hasEnded: Bool)
    }

    /// A successful attempt whose database `writes` are not yet committed. They are committed with the saga's next
    /// save. If they fail, the state machine is reset to `before`, and the attempt counts as failed.
    private final class Writing {
        let attempt: SagaAttempt
        let writes: [SagaWrite]
        let before: SagaMachine

        init(attempt: SagaAttempt, writes: [SagaWrite], before: SagaMachine) {
            self.attempt = attempt
            self.writes = writes
            self.before = before
        }
    }

    private typealias Group = ThrowingTaskGroup<Report, any Error>

    let saga: ClaimedSaga
    let definition: SagaDefinition
    let coordinator: SagaCoordinator
    let fixedState: (any Sendable)?
    /// The writes that running attempts have registered with `SagaContext.atCommit`, kept until each attempt ends.
    let writes = Locked<[SagaWrite]>([])
    private let crashes: CrashGuard
    private var machine: SagaMachine
    private var storedState: [UInt8]
    private var wakes = Set<Int64>()
    private var writing: Writing?
    /// The outcome of a step that timed out, not yet passed to the state machine. A timeout can cancel the task that
    /// runs the whole saga. A new task then takes over, and begins by handling this outcome.
    private var pendingReport: Report?
    /// Nil while this execution runs. It becomes true if the saga ends, and false if the saga will be continued later.
    private var hasEnded: Bool?
    private var ending: RunWork.Ending = .abandoned

    init(_ saga: ClaimedSaga, definition: SagaDefinition, coordinator: SagaCoordinator, crashes: CrashGuard) {
        self.saga = saga
        self.crashes = crashes
        self.definition = definition
        self.coordinator = coordinator
        fixedState = saga.begun?.fixedState ?? definition.fixedState(saga.record.state)
        machine = saga.begun?.machine ?? coordinator.machine(for: saga.record, of: definition)
        storedState = saga.record.state
    }

    private var logger: Logger { coordinator.logger(for: saga) }

    /// Runs the saga until it ends, waits or loses its claim. On cancellation, it stops without saving.
    func run() async -> RunWork.Ending {
        _ = await TelemetryRecorder.isOn ? runInSpan() : supervise()
        return ending
    }

    /// Returns a `CrashScope` for this step. If the process crashes inside the scope, the crash log names the step.
    func crashScope(step: String, isCompensation: Bool) -> CrashScope? {
        crashes.scope(in: "the \(isCompensation ? "compensation of" : "step") \(step)")
    }

    @inline(never)
    private func runInSpan() async -> Bool {
        let (id, traces) = (saga.record.id, coordinator.traces)
        let span = saga.begun.map { $0.trace?.child() ?? .root() } ?? traces.span(of: id)
        let hasEnded = await span.run {
            await supervise()
        } failure: { _ in
            machine.record.failure
        } facts: {
            SpanFacts("saga \(saga.record.name)", .internal, saga.attributes)
        }
        if let begun = saga.begun {
            if !hasEnded { traces.remember(id, startedIn: begun.trace) }
        } else if hasEnded {
            traces.forget(id)
        }
        return hasEnded
    }

    private func supervise() async -> Bool {
        // Safe: `drive` runs in another task, but this task only waits for it. The two never use `self` concurrently.
        nonisolated(unsafe) let execution = self
        while true {
            await DeadlineTask.run { await execution.drive(in: $0) }
            if let hasEnded { return hasEnded }
        }
    }

    /// Runs the saga and sets `hasEnded`. If a step's timeout cancels `task`, `hasEnded` stays nil, and the caller must
    /// call this method again in a new task.
    private func drive(in task: DeadlineTask) async {
        hasEnded = await withThrowingTaskGroup(of: Report.self) { group in
            defer { if !group.isEmpty { group.cancelAll() } }
            do {
                return try await drive(&group, in: task)
            } catch {
                stopped(by: error)
                return false
            }
        }
    }

    private func drive(_ group: inout Group, in task: DeadlineTask) async throws -> Bool? {
        var next = try begin(in: &group)
        while true {
            switch next {
            case .save(let save, let revision):
                do {
                    let isSaved = try await store(save)
                    next = try saved(save, revision: isSaved ? revision : nil, in: &group)
                } catch let error as SagaWriteError where writing == nil {
                    next = try await park(afterFailedEnd: error, in: &group)
                } catch let error as SagaWriteError {
                    next = try writesFailed(with: error, in: &group)
                }
            case .run(let attempt):
                let outcome = try await attempt.run(in: task)
                if task.isSpent {
                    pendingReport = .finished(attempt, outcome)
                    return nil
                }
                next = try handle(.finished(attempt, outcome), in: &group)
            case .report:
                guard let report = try await group.next() else { return false }
                next = try handle(report, in: &group)
            case .leave(let hasEnded):
                return hasEnded
            }
        }
    }

    @inline(never)
    private func begin(in group: inout Group) throws -> Next {
        if let report = pendingReport.take() { return try handle(report, in: &group) }
        let now = coordinator.clock.now()
        if let reason = crashes.parkingReason { return try step(.parked(reason: reason), at: now, in: &group) }
        guard let revision = saga.begun?.revision else {
            return try step(.claimed(postponed: postponed(at: now)), at: now, in: &group)
        }
        return try step(.saved(revision: revision), at: now, in: &group)
    }

    /// Reports a finished save to the state machine. `revision` is nil if nothing was saved because the claim was lost.
    @inline(never)
    private func saved(_ save: SagaStore.Save, revision: Int?, in group: inout Group) throws -> Next {
        writing = nil
        storedState = machine.record.state
        if revision != nil { saga.progress.saved(save.record) }
        return try step(revision.map { .saved(revision: $0) } ?? .claimLost, at: checkTime(), in: &group)
    }

    @inline(never)
    private func writesFailed(with error: SagaWriteError, in group: inout Group) throws -> Next {
        guard let failed = writing.take() else { throw error }
        machine = failed.before
        let outcome = failed.attempt.writesFailed(with: error.cause)
        return try step(.finished(ticket: failed.attempt.work.ticket, outcome), at: checkTime(), in: &group)
    }

    /// Parks a saga whose `writesAtEnd` have failed. No attempt is at fault, so it stays as it was last saved.
    @inline(never)
    private func park(afterFailedEnd error: SagaWriteError, in group: inout Group) async throws -> Next {
        let id: String = saga.record.id
        let stored: SagaRecord = try await coordinator.store.database.transaction { try SagaStore.record(id, in: $0) }
        machine = coordinator.machine(for: stored, of: definition)
        let reason: String = "cannot write the end of the saga: \(SagaState.message(of: error.cause))"
        return try step(.parked(reason: reason), at: coordinator.clock.now(), in: &group)
    }

    @inline(never)
    private func handle(_ report: Report, in group: inout Group) throws -> Next {
        let now = checkTime()
        switch report {
        case .finished(let attempt, let outcome):
            // A saga whose state has outgrown the memory for states continues from the database, when there is room.
            if case .succeeded(let state) = outcome, state.count > attempt.work.state.count,
                StateBudget.isLarge(state.count),
                !coordinator.queue.state.withLock({ $0.scheduler.states.set(state.count, for: saga.record.id) })
            {
                feed(.stopRequested, at: now)
            }
            let writes = attempt.context.writes.take()
            if !writes.isEmpty, machine.isSuccess(outcome, of: attempt.work) {
                feed(.saveRequested, at: now)
                writing = Writing(attempt: attempt, writes: writes, before: machine)
            }
            return try step(.finished(ticket: attempt.work.ticket, outcome), at: now, in: &group)
        case .woke(let due):
            wakes.remove(due)
            return try step(.woke(postponed: postponed(at: now)), at: now, in: &group)
        }
    }

    /// Returns the current time. During the last phase of a shutdown, it also asks the state machine to stop.
    private func checkTime() -> Int64 {
        let now = coordinator.clock.now()
        if coordinator.queue.mustLeave { feed(.stopRequested, at: now) }
        return now
    }

    @discardableResult
    private func feed(_ event: SagaMachine.Event, at now: Int64) -> [SagaMachine.Action] {
        var random = SystemRandomNumberGenerator()
        return machine.step(event, at: now, using: &random)
    }

    /// Passes `event` to the state machine and carries out the resulting actions. A `.save` is returned for the caller
    /// to perform. That early return skips nothing, because no action ever follows a `.save`.
    private func step(_ event: SagaMachine.Event, at now: Int64, in group: inout Group) throws -> Next {
        let actions = feed(event, at: now)
        if machine.hasUnsavedProgress { saga.progress.skippedSave(of: machine, at: now) }
        for action in actions {
            switch action {
            case .save(let revision, let claim):
                return .save(try makeSave(claim), revision: revision)
            case .run(let work):
                let history: BranchHistory? = machine.record.history(
                    ofStep: work.index, marksSteps: definition.skipping == .steps, now: { coordinator.clock.now() })
                let attempt = SagaAttempt(work, at: machine.record.steps[work.index], history: history, of: self)
                if actions.count == 1, group.isEmpty { return .run(attempt) }
                group.addTask { .finished(attempt, try await attempt.run()) }
            case .wake(let due):
                guard wakes.insert(due).inserted else { continue }
                group.addTask { [coordinator] in
                    try await coordinator.time.sleep(for: .milliseconds(max(0, due - coordinator.clock.now())))
                    return .woke(for: due)
                }
            case .alert(let index):
                alert(index, of: machine.record)
            case .leave(let departure):
                left(departure, machine.record)
                ending = departure == .ended ? .ended : departure == .claimLost ? .superseded : .released
                return .leave(hasEnded: departure == .ended)
            }
        }
        return .report
    }

    /// Charges each due retry to its retry budget. Returns the delay of each retry that was denied, by step index.
    private func postponed(at now: Int64) -> [Int: Duration] {
        var waits: [Int: Duration] = [:]
        for index in machine.dueSteps(at: now) where machine.record.steps[index].needsBudget {
            let step = machine.record.steps[index]
            let isCompensation = step.phase == .compensating
            waits[index] = coordinator.budgets.withdraw(
                saga.record.name, step.name, isCompensation: isCompensation, at: coordinator.time.now())
            guard waits[index] != nil else { continue }
            coordinator.metrics.postponed(
                saga.record.name, step: step.name, operation: step.operation(isCompensation: isCompensation))
        }
        return waits
    }

    private func makeSave(_ claim: SagaMachine.Claim) throws -> SagaStore.Save {
        saga.progress.beginSave()
        var record = machine.recordToSave
        // Convert `endedAt` from the coordinator's clock to wall-clock time. The two differ by `lead` milliseconds,
        // which is zero unless the wall clock was set back.
        record.endedAt = record.endedAt.map { $0 - coordinator.clock.lead }
        var writes: [SagaWrite] = writing?.writes ?? []
        if record.phase.isFinal, let writeAtEnd = definition.writeAtEnd {
            let status = SagaStatus(record, fencingToken: saga.fencingToken)
            writes.append(try writeAtEnd(fixedState, record.state, status))
        }
        return try SagaStore.Save(
            record, token: saga.fencingToken, claim: claim, writesState: record.state != storedState,
            writes: writes, in: coordinator.store)
    }

    /// Writes `save`, retrying until the database responds. Returns false if the claim on the saga was lost.
    ///
    /// - Throws: `SagaWriteError` or `CancellationError`.
    private func store(_ save: SagaStore.Save) async throws -> Bool {
        var attempt = 1
        while true {
            do {
                return try await coordinator.store.write(save, isRepeated: attempt > 1)
            } catch let error where !(error is SagaWriteError) {
                try await backOff(after: error, attempt: attempt)
                attempt += 1
            }
        }
    }

    @inline(never)
    private func backOff(after error: any Error, attempt: Int) async throws {
        try Task.checkCancellation()
        logger.warning("cannot save the saga", metadata: ["error": "\(error)", "attempt": "\(attempt)"])
        let backoff = Backoff(from: .milliseconds(10), to: .seconds(1))
        try await coordinator.time.sleep(for: backoff.delay(afterFailures: attempt + 1))
    }

    @inline(never)
    private func stopped(by error: any Error) {
        logger.debug("stopped in the middle of the saga", metadata: ["reason": "\(error)"])
    }

    private func alert(_ index: Int, of record: SagaRecord) {
        let step = record.steps[index]
        let operation = step.operation(isCompensation: record.phase == .compensating)
        coordinator.metrics.becameOverdue(record.name, step: step.name, operation: operation)
        logger.error(
            "a saga step is overdue: it is retried until it succeeds or is resolved by hand",
            metadata: [
                "step": "\(step.name)", "operation": "\(operation.rawValue)", "error": "\(step.error ?? "none")",
            ])
        let status = SagaStatus(record, fencingToken: saga.fencingToken)
        for observer in coordinator.observers.withLock({ $0 }) { observer.overdue?(status, status.steps[index]) }
    }

    private func left(_ departure: SagaMachine.Departure, _ record: SagaRecord) {
        switch departure {
        case .ended:
            coordinator.metrics.ended(record)
            let status = SagaStatus(record, fencingToken: saga.fencingToken)
            for observer in coordinator.observers.withLock({ $0 }) { observer.ended?(status) }
            // Log a failed saga at `notice`, which is visible by default. This may be the failure's only log line.
            let level: Logger.Level = record.phase == .succeeded ? .debug : .notice
            guard coordinator.logger.logLevel <= level else { return }
            logger.log(
                level: level, record.phase == .compensated ? "the saga was compensated" : "the saga ended",
                metadata: ["phase": "\(record.phase)", "error": "\(record.error ?? "none")"])
        case .stuck:
            logger.error("the saga is parked", metadata: ["error": "\(record.error ?? "unknown")"])
        case .claimLost:
            logger.warning("another coordinator has taken over the saga")
        case .waiting, .stopped:
            break
        }
    }
}
