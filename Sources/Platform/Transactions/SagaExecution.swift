import ApusObservability
import ApusPrimitives
import ApusResilience
import Logging

/// One claimed saga on its way: does what its machine says, and tells it what came of it.
struct SagaExecution: Sendable {
    private let saga: ClaimedSaga
    private let definition: SagaDefinition
    private let coordinator: SagaCoordinator

    init(_ saga: ClaimedSaga, definition: SagaDefinition, coordinator: SagaCoordinator) {
        self.saga = saga
        self.definition = definition
        self.coordinator = coordinator
    }

    private var logger: Logger {
        var logger = coordinator.logger
        logger[metadataKey: "saga"] = "\(saga.record.name)"
        logger[metadataKey: "saga_id"] = "\(saga.record.id)"
        return logger
    }

    /// What a child task of a saga with parallel steps comes back with.
    private enum Report: Sendable {
        case finished(ticket: Int, SagaMachine.Outcome)
        case woke(for: Int64)
    }

    /// Returns when the saga ended, waits, is lost, or the task is cancelled, which counts as a crash.
    ///
    /// - Returns: whether the saga ended.
    func run() async -> Bool {
        guard TelemetryRecorder.isOn else { return await supervise() }
        let hasEnded = await coordinator.traces.span(of: saga.record.id).run {
            await supervise()
        } facts: {
            SpanFacts("saga \(saga.record.name)", .internal, attributes)
        }
        if hasEnded { coordinator.traces.forget(saga.record.id) }
        return hasEnded
    }

    private var attributes: [TelemetryAttribute] {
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
        var machine = saga.begun?.machine ?? coordinator.machine(for: saga.record, plans: definition.plans)
        var (fixedState, wakes, random) = (saga.begun?.fixedState, Set<Int64>(), SystemRandomNumberGenerator())
        var now = coordinator.clock.now()
        var event: SagaMachine.Event =
            saga.begun.map { .saved(revision: $0.revision) } ?? .claimed(postponed: postponed(in: machine, at: now))
        while true {
            let actions = machine.step(event, at: now, using: &random)
            var next: SagaMachine.Event?
            for action in actions {
                switch action {
                case .save(let revision, let claim):
                    next = try await save(machine.record, claim) ? .saved(revision: revision) : .claimLost
                case .run(let work) where actions.count == 1 && group.isEmpty:
                    // Alone, it needs no task of its own.
                    let outcome = try await tracedAttempt(work, at: machine.record.steps[work.index], &fixedState)
                    next = .finished(ticket: work.ticket, outcome)
                case .run(let work):
                    group.addTask { [step = machine.record.steps[work.index], known = fixedState] in
                        var fixedState = known
                        return .finished(ticket: work.ticket, try await tracedAttempt(work, at: step, &fixedState))
                    }
                case .wake(let due):
                    guard wakes.insert(due).inserted else { continue }
                    group.addTask {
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
            let report = next == nil ? try await group.next() : nil
            now = coordinator.clock.now()
            if coordinator.isStopping { _ = machine.step(.stopRequested, at: now, using: &random) }
            switch report {
            case .finished(let ticket, let outcome):
                event = .finished(ticket: ticket, outcome)
            case .woke(let due):
                wakes.remove(due)
                event = .woke(postponed: postponed(in: machine, at: now))
            case nil:
                guard let next else { return false }
                event = next
            }
        }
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
    private func save(_ record: SagaRecord, _ claim: SagaMachine.Claim) async throws -> Bool {
        var record = record
        // It is a date for others to read, and no wait depends on it.
        record.endedAt = record.endedAt.map { $0 - coordinator.clock.lead }
        var attempt = 1
        while true {
            do {
                return try await coordinator.store.save(record, token: saga.fencingToken, claim: claim)
            } catch {
                try Task.checkCancellation()
                logger.warning("cannot save the saga", metadata: ["error": "\(error)", "attempt": "\(attempt)"])
                try await coordinator.time.sleep(for: .milliseconds(min(10 << min(attempt, 7), 1_000)))
                attempt += 1
            }
        }
    }

    private func tracedAttempt(
        _ work: SagaMachine.Work, at step: SagaStepRecord, _ fixedState: inout (any Sendable)?
    ) async throws -> SagaMachine.Outcome {
        guard TelemetryRecorder.isOn else { return try await attempt(work, at: step, &fixedState) }
        return try await TraceContext.next().run {
            try await attempt(work, at: step, &fixedState)
        } failure: { outcome in
            switch outcome {
            case .failed(let message, _), .unreadable(let message): message
            case .succeeded, .aborted, .waits: nil
            }
        } facts: {
            SpanFacts(
                "\(step.operation(isCompensation: work.isCompensation).rawValue) \(step.name)", .internal,
                attributes + [.init("saga.step", step.name), .init("apus.attempt", work.attempt)])
        }
    }

    private func attempt(
        _ work: SagaMachine.Work, at step: SagaStepRecord, _ fixedState: inout (any Sendable)?
    ) async throws(CancellationError) -> SagaMachine.Outcome {
        let (id, name, operation) = (
            saga.record.id, saga.record.name, step.operation(isCompensation: work.isCompensation)
        )
        var context = SagaContext(
            sagaID: id, step: step.role == .confirm ? definition.branches[step.name] ?? step.name : step.name,
            operation: operation, attempt: work.attempt, fencingToken: saga.fencingToken)
        if step.role == .timer || step.role == .signal {
            // The time first: a timeout then means that there was no signal at a later moment.
            context.waiting = .init(since: step.startedAt ?? 0, now: coordinator.clock.now())
            context.waiting.lead = coordinator.clock.lead
            do {
                if step.role == .signal {
                    context.waiting.signal = try await coordinator.store.signal(step.name, for: id)
                }
            } catch {
                if Task.isCancelled { throw CancellationError() }
                return .failed(message: SagaState.message(of: error), decision: .retry)
            }
        }
        let start = coordinator.time.now()
        var held = SagaDefinition.Held(json: work.state, value: fixedState)
        var outcome = try await definition.attempt(step.name, &held, context, coordinator.time)
        if step.role == .signal, context.waiting.signal == nil { outcome = try await close(step.name, after: outcome) }
        fixedState = held.value
        let end = coordinator.time.now()
        coordinator.metrics.attempted(name, step: step.name, operation: operation, outcome: outcome, took: end - start)
        if case .succeeded = outcome {
            coordinator.budgets.succeeded(name, step.name, isCompensation: work.isCompensation, at: end)
        }
        if case .failed(let message, _) = outcome {
            logger.notice(
                "a saga step failed",
                metadata: [
                    "step": "\(step.name)", "attempt": "\(work.attempt)", "compensation": "\(work.isCompensation)",
                    "error": "\(message)",
                ])
        }
        return outcome
    }

    /// An outcome without the signal counts only if none has come since the step looked, and none can come afterwards.
    private func close(_ signal: String, after outcome: SagaMachine.Outcome) async throws(CancellationError)
        -> SagaMachine.Outcome
    {
        if case .waits = outcome { return outcome }
        if case .unreadable = outcome { return outcome }
        if case .failed(_, .retry) = outcome { return outcome }
        do {
            let isClosed = try await coordinator.store.close(signal: signal, for: saga.record.id)
            return isClosed ? outcome : .waits(reason: "the signal has just come", pause: .zero)
        } catch {
            if Task.isCancelled { throw CancellationError() }
            return .failed(message: SagaState.message(of: error), decision: .retry)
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
            for observer in coordinator.observers.withLock({ $0 }) {
                observer.ended?(SagaStatus(record, fencingToken: saga.fencingToken))
            }
            guard coordinator.logger.logLevel <= .info else { return }
            logger.info("the saga ended", metadata: ["phase": "\(record.phase)", "error": "\(record.error ?? "none")"])
        case .stuck:
            logger.error("the saga is stuck", metadata: ["error": "\(record.error ?? "unknown")"])
        case .claimLost:
            logger.warning("another coordinator has taken over the saga")
        case .waiting, .stopped:
            break
        }
    }
}
