import ApusObservability
import ApusPrimitives
import ApusResilience
import Logging

/// One attempt at a step or at its compensation.
///
/// An async function allocates a frame for its local values. To keep the callers' frames small, this type is a class
/// instead of a large struct, and its synchronous methods are not inlined.
final class SagaAttempt: Sendable {
    let work: SagaMachine.Work
    let context: SagaContext
    private let step: String
    private let role: SagaStepRole?
    private let operation: SagaDefinition.Operation
    private let saga: ClaimedSaga
    private let fixedState: (any Sendable)?
    private let coordinator: SagaCoordinator
    private let crashScope: CrashScope?
    /// Whether an earlier attempt may have run. A step that began without a save has no count, but is uncertain.
    private let isRepeated: Bool

    /// - Parameter step: a step that the saga's definition contains, as `SagaMachine` has already checked.
    init(_ work: SagaMachine.Work, at step: SagaStepRecord, history: BranchHistory?, of execution: SagaExecution) {
        let definition = execution.definition
        guard let operation = work.isCompensation ? definition.compensations[step.name] : definition.actions[step.name]
        else {
            preconditionFailure("the saga \(definition.name) has no step \(step.name)")
        }
        self.work = work
        self.step = step.name
        self.operation = operation
        role = step.role
        saga = execution.saga
        fixedState = execution.fixedState
        coordinator = execution.coordinator
        crashScope = execution.crashScope(step: step.name, isCompensation: work.isCompensation)
        isRepeated = work.attempt > 1 || !work.isCompensation && step.isUncertain
        var context = SagaContext(
            sagaID: saga.record.id, step: role == .confirm ? operation.branch : step.name,
            operation: step.operation(isCompensation: work.isCompensation), attempt: work.attempt,
            fencingToken: saga.fencingToken)
        context.history = history
        context.writes = SagaWrite.Collector(list: execution.writes, ticket: work.ticket)
        if role == .timer || role == .signal {
            // Read the clock now, before the attempt looks up its signal in the database. If the clock were read after
            // the lookup, a signal could arrive in between, just before the deadline. The step would then see no signal
            // and an expired deadline, and wrongly time out.
            context.waiting = .init(since: step.startedAt ?? 0, now: coordinator.clock.now())
            context.waiting.lead = coordinator.clock.lead
        }
        self.context = context
    }

    private init(_ other: SagaAttempt, signal: [UInt8]) {
        work = other.work
        step = other.step
        operation = other.operation
        role = other.role
        saga = other.saga
        fixedState = other.fixedState
        coordinator = other.coordinator
        crashScope = other.crashScope
        isRepeated = other.isRepeated
        var context = other.context
        context.waiting.signal = signal
        self.context = context
    }

    /// Whether this process created the saga and has kept it in memory since. If not, another program version may have
    /// written the state, so a step must preserve the JSON fields that this version does not know.
    var hasOwnState: Bool { saga.begun != nil }

    func state<State: Decodable>() throws(SagaState.Unreadable) -> State {
        if let fixedState, let state = fixedState as? State { return state }
        do {
            return try SagaState.decode(work.state)
        } catch {
            throw SagaState.Unreadable(
                message: SagaState.unreadableState(work.state, of: saga.record.name, error: error))
        }
    }

    /// Runs the attempt, and returns its outcome. A step timeout is returned as an outcome, not thrown.
    ///
    /// - Parameter task: if non-nil, the step runs in this task, which a timeout cancels. If nil, it gets a new task.
    /// - Throws: `CancellationError` if the whole saga is being stopped.
    func run(in task: DeadlineTask? = nil) async throws -> SagaMachine.Outcome {
        try await TelemetryRecorder.isOn ? runInSpan(in: task) : runMeasured(in: task)
    }

    /// Handles an error from one of this attempt's `SagaContext.atCommit` closures. Logs and returns the outcome.
    func writesFailed(with error: any Error) -> SagaMachine.Outcome {
        let outcome = failure(error)
        logFailure(outcome)
        return outcome
    }

    @inline(never)
    private func runInSpan(in task: DeadlineTask?) async throws -> SagaMachine.Outcome {
        try await TraceContext.next().run {
            try await runMeasured(in: task)
        } failure: { outcome in
            switch outcome {
            case .failed(let message, _), .outage(let message, _), .parked(let message), .unreadable(let message):
                message
            case .aborted(let reason, _): "aborted: \(reason)"
            case .succeeded, .waits: nil
            }
        } facts: {
            SpanFacts(
                "\(context.operation.rawValue) \(step)", .internal,
                saga.attributes + [.init("saga.step", step), .init("apus.attempt", work.attempt)])
        }
    }

    private func runMeasured(in task: DeadlineTask?) async throws -> SagaMachine.Outcome {
        let start = coordinator.time.now()
        let outcome = limitingState(try await role == .signal ? receiveSignal() : runBody(from: start, in: task))
        report(outcome, since: start)
        return outcome
    }

    /// Fails an action that has taken the state beyond its limit. Whatever must succeed in the end is exempt, and so is
    /// a saga that was accepted under a higher limit.
    @inline(never)
    private func limitingState(_ outcome: SagaMachine.Outcome) -> SagaMachine.Outcome {
        guard case .succeeded(let state) = outcome, let rejection = coordinator.rejection(ofStateBytes: state.count),
            !work.isCompensation, role != .confirm, work.state.count <= coordinator.settings.maxStateBytes
        else { return outcome }
        return .failed(message: rejection.message, decision: .stop)
    }

    private func runBody(from start: MonotonicTime, in task: DeadlineTask? = nil) async throws -> SagaMachine.Outcome {
        do {
            let deadline = Deadline(after: operation.timeout, from: start)
            guard let task else {
                return .succeeded(
                    state: try await deadline.run(on: coordinator.time) { try await runOperation() })
            }
            return .succeeded(
                state: try await task.run(until: deadline, on: coordinator.time, from: start) {
                    try await runOperation()
                })
        } catch {
            return try outcome(of: error, isCancelled: task?.isCallerCancelled ?? Task.isCancelled)
        }
    }

    @inline(__always)
    private func runOperation() async throws -> [UInt8] {
        if isRepeated { return try await repeatOperation() }
        return try await CrashScope.within(crashScope) { try await operation.body(self) }
    }

    @inline(never)
    private func repeatOperation() async throws -> [UInt8] {
        try await RepeatedWork.run(if: true) {
            try await CrashScope.within(crashScope) { try await operation.body(self) }
        }
    }

    @inline(never)
    private func receiveSignal() async throws -> SagaMachine.Outcome {
        do {
            let signal = try await coordinator.store.signal(step, for: context.sagaID)
            let now = coordinator.time.now()
            if let signal { return try await SagaAttempt(self, signal: signal).runBody(from: now) }
            let outcome = try await runBody(from: now)
            switch outcome {
            case .waits, .unreadable, .failed(_, .retry), .outage, .parked: return outcome
            case .succeeded, .aborted, .failed:
                // The step ended without its signal, for example after a timeout. Tell the store to reject the signal
                // from now on. If the signal has arrived in the meantime, `close` returns false. Then return `.waits`
                // to run the step again with the signal.
                let isClosed = try await coordinator.store.close(signal: step, for: context.sagaID)
                return isClosed ? outcome : .waits(reason: "the signal has just come", pause: .zero)
            }
        } catch {
            try Task.checkCancellation()
            return .failed(message: SagaState.message(of: error), decision: .retry)
        }
    }

    @inline(never)
    private func outcome(of error: any Error, isCancelled: Bool) throws -> SagaMachine.Outcome {
        switch error {
        case let unreadable as SagaState.Unreadable: return .unreadable(message: SagaState.message(unreadable.message))
        case let abort as SagaAbort: return .aborted(reason: SagaState.message(abort.reason), isFinal: abort.isFinal)
        case let wait as SagaWait: return .waits(reason: SagaState.message(wait.reason), pause: wait.pause)
        default:
            // Stop only if the saga's own task was cancelled. Any other `CancellationError` is a failed attempt.
            if isCancelled { throw CancellationError() }
            return error is CancellationError ? .failed(message: "cancelled", decision: .retry) : failure(error)
        }
    }

    private func failure(_ error: any Error) -> SagaMachine.Outcome {
        let message = SagaState.message(of: error)
        let decision = error is SagaAbort ? .stop : operation.classify(error)
        switch FailureClass(of: error) {
        case .programError where decision == .stop: return .parked(message: message)
        case .outage where decision != .stop: return .outage(message: message, decision: decision)
        default: return .failed(message: message, decision: decision)
        }
    }

    @inline(never)
    private func report(_ outcome: SagaMachine.Outcome, since start: MonotonicTime) {
        let end = coordinator.time.now()
        operation.metrics.attempted(context.operation, outcome: outcome, took: end - start)
        guard case .succeeded = outcome else { return logFailure(outcome) }
        coordinator.budgets.succeeded(saga.record.name, step, isCompensation: work.isCompensation, at: end)
    }

    private func logFailure(_ outcome: SagaMachine.Outcome) {
        let message: String
        switch outcome {
        case .failed(let text, _), .outage(let text, _), .parked(let text): message = text
        case .succeeded, .aborted, .waits, .unreadable: return
        }
        coordinator.logger(for: saga).notice(
            "a saga step failed",
            metadata: [
                "step": "\(step)", "attempt": "\(work.attempt)", "compensation": "\(work.isCompensation)",
                "error": "\(message)",
            ])
    }
}
