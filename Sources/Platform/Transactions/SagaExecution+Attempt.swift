import ApusObservability
import ApusPrimitives
import ApusResilience
import Logging

extension SagaExecution {
    /// An attempt that has returned.
    struct Attempt: Sendable {
        let work: SagaMachine.Work
        let outcome: SagaMachine.Outcome
        var writes: [SagaWrite] = []
    }

    func tracedAttempt(
        _ work: SagaMachine.Work, at step: SagaStepRecord, _ fixedState: inout (any Sendable)?
    ) async throws -> Attempt {
        guard TelemetryRecorder.isOn else { return try await attempt(work, at: step, &fixedState) }
        return try await TraceContext.next().run {
            try await attempt(work, at: step, &fixedState)
        } failure: { attempt in
            switch attempt.outcome {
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
    ) async throws(CancellationError) -> Attempt {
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
                return Attempt(work: work, outcome: .failed(message: SagaState.message(of: error), decision: .retry))
            }
        }
        let writes = Locked<[SagaWrite]>([])
        context.writes.list = writes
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
        logFailure(outcome, of: work, step: step.name)
        return Attempt(work: work, outcome: outcome, writes: writes.withLock { $0 })
    }

    func logFailure(_ outcome: SagaMachine.Outcome, of work: SagaMachine.Work, step: String) {
        guard case .failed(let message, _) = outcome else { return }
        logger.notice(
            "a saga step failed",
            metadata: [
                "step": "\(step)", "attempt": "\(work.attempt)", "compensation": "\(work.isCompensation)",
                "error": "\(message)",
            ])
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
}
