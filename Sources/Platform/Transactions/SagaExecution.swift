import ApusObservability
import ApusPrimitives
import ApusResilience
import Logging

/// One claimed saga on its way: does what its machine says, and tells it what came of it.
final class SagaExecution: Sendable {
    let saga: ClaimedSaga
    let definition: SagaDefinition
    let coordinator: SagaCoordinator

    init(_ saga: ClaimedSaga, definition: SagaDefinition, coordinator: SagaCoordinator) {
        self.saga = saga
        self.definition = definition
        self.coordinator = coordinator
    }

    var logger: Logger {
        var logger = coordinator.logger
        logger[metadataKey: "saga"] = "\(saga.record.name)"
        logger[metadataKey: "saga_id"] = "\(saga.record.id)"
        return logger
    }

    /// The result of an attempt, or of a wait beside one.
    private enum Report: Sendable {
        case finished(Attempt)
        case woke(for: Int64)
    }

    /// Returns when the saga ended, waits, is lost, or the task is cancelled, which counts as a crash.
    ///
    /// - Returns: whether the saga ended.
    func run() async -> Bool {
        guard TelemetryRecorder.isOn else { return await supervise() }
        let (id, traces) = (saga.record.id, coordinator.traces)
        let span = saga.begun.map { $0.trace?.child() ?? .root() } ?? traces.span(of: id)
        let hasEnded = await span.run {
            await supervise()
        } facts: {
            SpanFacts("saga \(saga.record.name)", .internal, attributes)
        }
        if let begun = saga.begun {
            if !hasEnded { traces.remember(id, startedIn: begun.trace) }
        } else if hasEnded {
            traces.forget(id)
        }
        return hasEnded
    }

    var attributes: [TelemetryAttribute] {
        [.init("saga.name", saga.record.name), .init("saga.id", saga.record.id)]
    }

    private func supervise() async -> Bool {
        await withThrowingTaskGroup(of: Report.self) { group in
            defer { group.cancelAll() }
            do {
                return try await drive(&group)
            } catch {
                logger.debug("stopped in the middle of the saga", metadata: ["reason": "\(error)"])
                return false
            }
        }
    }

    private func drive(_ group: inout ThrowingTaskGroup<Report, any Error>) async throws -> Bool {
        var machine = saga.begun?.machine ?? coordinator.machine(for: saga.record, of: definition)
        var (fixedState, wakes, random) = (saga.begun?.fixedState, Set<Int64>(), SystemRandomNumberGenerator())
        var storedState = saga.record.state
        // A success whose writes belong to the next save, and the machine to go back to if they fail.
        var writing: (attempt: Attempt, before: SagaMachine)?
        var now = coordinator.clock.now()
        var event: SagaMachine.Event =
            saga.begun.map { .saved(revision: $0.revision) } ?? .claimed(postponed: postponed(in: machine, at: now))
        while true {
            let actions = machine.step(event, at: now, using: &random)
            if machine.hasUnsavedProgress { saga.progress.skippedSave(of: machine, at: now) }
            var next: SagaMachine.Event?
            var report: Report?
            for action in actions {
                switch action {
                case .save(let revision, let claim):
                    do {
                        let isSaved = try await save(
                            machine, claim, writesState: machine.record.state != storedState,
                            writes: writing?.attempt.writes ?? [])
                        storedState = machine.record.state
                        next = isSaved ? .saved(revision: revision) : .claimLost
                    } catch let error as SagaWriteError {
                        guard let writing else { throw error }
                        machine = writing.before
                        next = failure(of: writing.attempt.work, by: error)
                    }
                    writing = nil
                case .run(let work) where actions.count == 1 && group.isEmpty:
                    // Alone, it needs no task of its own.
                    report = .finished(try await tracedAttempt(work, at: machine.record.steps[work.index], &fixedState))
                case .run(let work):
                    group.addTask { [self, step = machine.record.steps[work.index], known = fixedState] in
                        var fixedState = known
                        return .finished(try await tracedAttempt(work, at: step, &fixedState))
                    }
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
                    return departure == .ended
                }
            }
            if next == nil, report == nil { report = try await group.next() }
            now = coordinator.clock.now()
            if coordinator.isStopping { _ = machine.step(.stopRequested, at: now, using: &random) }
            switch report {
            case .finished(let attempt):
                event = .finished(ticket: attempt.work.ticket, attempt.outcome)
                guard !attempt.writes.isEmpty, machine.isSuccess(attempt.outcome, of: attempt.work) else { continue }
                _ = machine.step(.saveRequested, at: now, using: &random)
                writing = (attempt, machine)
            case .woke(let due):
                wakes.remove(due)
                event = .woke(postponed: postponed(in: machine, at: now))
            case nil:
                guard let next else { return false }
                event = next
            }
        }
    }

    private func failure(of work: SagaMachine.Work, by error: SagaWriteError) -> SagaMachine.Event {
        let step = saga.record.steps[work.index].name
        let outcome = definition.failure(step, error.cause)
        logFailure(outcome, of: work, step: step)
        return .finished(ticket: work.ticket, outcome)
    }

    /// Asks the retry budget for each attempt that is due.
    private func postponed(in machine: SagaMachine, at now: Int64) -> [Int: Duration] {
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

    /// Tries until the database answers: nothing may be done before.
    ///
    /// - Throws: `SagaWriteError` or `CancellationError`.
    private func save(_ machine: SagaMachine, _ claim: SagaMachine.Claim, writesState: Bool, writes: [SagaWrite])
        async throws -> Bool
    {
        saga.progress.beginSave()
        var record = machine.recordToSave
        // It is a date for others to read, and no wait depends on it.
        record.endedAt = record.endedAt.map { $0 - coordinator.clock.lead }
        var attempt = 1
        while true {
            do {
                let isSaved = try await coordinator.store.save(
                    record, token: saga.fencingToken, claim: claim, writesState: writesState, writes: writes,
                    isRepeated: attempt > 1)
                if isSaved { saga.progress.saved(record) }
                return isSaved
            } catch let error where !(error is SagaWriteError) {
                try Task.checkCancellation()
                logger.warning("cannot save the saga", metadata: ["error": "\(error)", "attempt": "\(attempt)"])
                try await coordinator.time.sleep(for: .milliseconds(min(10 << min(attempt, 7), 1_000)))
                attempt += 1
            }
        }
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
            let level: Logger.Level = record.phase == .succeeded ? .debug : .info
            guard coordinator.logger.logLevel <= level else { return }
            logger.log(
                level: level, "the saga ended",
                metadata: ["phase": "\(record.phase)", "error": "\(record.error ?? "none")"])
        case .stuck:
            logger.error("the saga is stuck", metadata: ["error": "\(record.error ?? "unknown")"])
        case .claimLost:
            logger.warning("another coordinator has taken over the saga")
        case .waiting, .stopped:
            break
        }
    }
}
