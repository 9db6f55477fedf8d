import ApusPrimitives
public import ApusResilience
import Logging

extension WorkflowSteps {
    /// One attempt of a step, with what decides about its failure.
    struct Attempt {
        let step: String
        let number: Int
        let retry: RetryPolicy?
        /// The backoff before this attempt; zero for the first.
        let previousDelay: Duration
        /// Whether a failure that would reach the workflow's code parks the run instead.
        var mustSucceed: Bool = false
    }

    /// The time limit of an attempt of a step that sets none: 10 s.
    public static var defaultTimeout: Duration { .seconds(10) }

    /// The backoff doubles from a second to ten minutes, so the attempts last for three days.
    private static let defaultRetry = RetryPolicy(maxAttempts: 443, baseDelay: .seconds(1), maxDelay: .seconds(600))

    /// Runs `body` until an attempt succeeds, and records the result. A replay returns that result and skips `body`.
    ///
    /// An attempt that a crash interrupts is repeated, whatever `retry` says. So make `body` idempotent, for example
    /// with `WorkflowStepContext.idempotencyKey`.
    ///
    /// - Parameters:
    ///   - name: stored in the history; several steps may share a name.
    ///   - retry: the maximum number of attempts, and the backoff between them; after the last one, the step throws.
    ///     Without it, the step is retried for three days, and then the run is parked until an operator acts.
    ///     No worker is occupied during a backoff. An interrupted attempt does not count toward the maximum, and neither
    ///     do those in the first 60 s of an outage. A permanent error is not retried, and a programming error parks the run.
    ///   - timeout: the time limit of each attempt, which `body` sees as `Deadline.current`.
    /// - Returns: the result of `body`, encoded as JSON and decoded again, so that it is the same as in a replay.
    /// - Throws: `WorkflowError`: `stepAborted`, `stepFailed`; `WorkflowCancellation`.
    public func callAsFunction<Value: Codable & Sendable>(
        _ name: String, retry: RetryPolicy? = nil, timeout: Duration = defaultTimeout,
        _ body: @Sendable (WorkflowStepContext) async throws -> Value
    ) async throws -> Value {
        try await step(name, retry: retry, timeout: timeout, coding: WorkflowCoding(), body)
    }

    /// Runs a step that needs no context.
    public func callAsFunction<Value: Codable & Sendable>(
        _ name: String, retry: RetryPolicy? = nil, timeout: Duration = defaultTimeout,
        _ body: @Sendable () async throws -> Value
    ) async throws -> Value {
        try await step(name, retry: retry, timeout: timeout, coding: WorkflowCoding()) { _ in try await body() }
    }

    /// Runs a step without a result.
    public func callAsFunction(
        _ name: String, retry: RetryPolicy? = nil, timeout: Duration = defaultTimeout,
        _ body: @Sendable (WorkflowStepContext) async throws -> Void
    ) async throws {
        try await step(name, retry: retry, timeout: timeout, coding: .nothing, body)
    }

    /// Runs a step that has no result and needs no context.
    public func callAsFunction(
        _ name: String, retry: RetryPolicy? = nil, timeout: Duration = defaultTimeout,
        _ body: @Sendable () async throws -> Void
    ) async throws {
        try await step(name, retry: retry, timeout: timeout, coding: .nothing) { _ in try await body() }
    }

    /// - Parameter mustSucceed: if true, a failure for good parks the run instead of reaching the workflow's code.
    func step<Value>(
        _ name: String, retry: RetryPolicy?, timeout: Duration, coding: WorkflowCoding<Value>,
        mustSucceed: Bool = false, _ body: @Sendable (WorkflowStepContext) async throws -> Value
    ) async throws -> Value {
        let key = "\(prefix)/\(label(.step, name))"
        let event = try await nextEvent(.step, name) { execution in
            let worker: WorkflowWorker = execution.worker
            var attempt: Attempt = try await beginAttempt(of: name, retry: retry, in: execution)
            attempt.mustSucceed = mustSucceed
            // If the process crashes and restarts with new workflow code, this record shows that the step may have run,
            // even if the new code omits the step.
            try await commit(in: execution, nil)
            let context = WorkflowStepContext(
                workflowID: id, idempotencyKey: worker.host?.idempotencyKey(for: key) ?? key, attempt: attempt.number,
                fencingToken: execution.run.claim.token)
            let value: Value
            do {
                value = try await measured(name, in: execution) {
                    try await execution.run.attempt(
                        name, number: context.attempt, timeout: timeout, crashes: execution.crashes
                    ) {
                        try await body(context)
                    }
                }
            } catch {
                return try await fail(attempt, with: error, in: execution)
            }
            do {
                return append(Event(kind: .step, name: name, value: try worker.checked(coding.encode(value))))
            } catch {
                return failure(of: name, "has a result that cannot be stored: \(error)")
            }
        }
        return try outcome(of: event, by: coding)
    }

    /// Makes the next attempt of a step the pending call, without saving that. Suspends the run if it is not due yet.
    func beginAttempt(of name: String, retry: RetryPolicy?, in execution: WorkflowExecution) async throws -> Attempt {
        let now: Int64 = execution.worker.clock.now()
        let earlier: WorkflowStatus.Pending? = progress.pending
        if let due = earlier?.until, due > now { try await commit(in: execution) { try $0.park(until: due) } }
        if execution.worker.isStopping { throw interrupt(.yields) }
        let number: Int = (earlier?.attempts ?? 0) + 1
        var failures: StepFailures? = earlier?.failures
        failures?.beginRetry(due: earlier?.until, at: now)
        progress.pending = .init(
            kind: .step, name: name, since: now, attempts: number, error: earlier?.error, failures: failures)
        let delay: Duration? = earlier.flatMap { wait in wait.until.map { .milliseconds($0 - wait.since) } }
        return Attempt(step: name, number: number, retry: retry, previousDelay: delay ?? .zero)
    }

    /// Runs an attempt of the step `name` with its span and its metric.
    func measured<Value>(_ name: String, in execution: WorkflowExecution, _ body: () async throws -> Value) async throws
        -> Value
    {
        let start: MonotonicTime = execution.worker.time.now()
        func record(_ outcome: String) {
            execution.worker.attempted(
                name, of: execution.run.status.workflow, outcome: outcome, took: execution.worker.time.now() - start)
        }
        do {
            let value: Value = try await execution.traced("step \(name)", body)
            record("succeeded")
            return value
        } catch {
            if !Task.isCancelled { record(error is WorkflowAbort ? "aborted" : "failed") }
            throw error
        }
    }

    /// Returns the event of a step that has failed for good. If the run waits for a retry or an operator, throws to exit
    /// the workflow's code.
    func fail(_ attempt: Attempt, with error: any Error, in execution: WorkflowExecution) async throws -> Event {
        if let abort = error as? WorkflowAbort, !attempt.mustSucceed {
            let reason: String = SagaState.message(abort.reason)
            return append(Event(kind: .step, name: attempt.step, errorCode: .stepAborted, error: reason))
        }
        if Task.isCancelled { throw interrupt(.abandoned(CancellationError())) }
        var failures: StepFailures = progress.pending?.failures ?? StepFailures()
        let verdict: StepVerdict = failures.verdict(
            on: error, policy: attempt.retry ?? Self.defaultRetry, previousDelay: attempt.previousDelay,
            at: execution.worker.clock.now())
        progress.pending?.failures = failures
        switch verdict {
        case .retry(let delay): try await postpone(attempt, by: delay, after: error, in: execution)
        case .failed where !attempt.mustSucceed, .exhausted where attempt.retry != nil:
            return failure(of: attempt.step, "failed in attempt \(attempt.number): \(ErrorText.describe(error))")
        case .failed, .exhausted, .parked: try await postpone(attempt, by: nil, after: error, in: execution)
        }
    }

    /// Suspends the run for `delay`, or until an operator acts if `delay` is nil.
    private func postpone(
        _ attempt: Attempt, by delay: Duration?, after error: any Error, in execution: WorkflowExecution
    )
        async throws -> Never
    {
        let due: Int64? = delay.map(execution.worker.moment)
        let message: String = SagaState.message(of: error)
        progress.pending?.since = execution.worker.clock.now()
        progress.pending?.until = due
        progress.pending?.error = message
        let number: Int = attempt.number
        let event: Int = progress.position + progress.events.count + 1
        let reason: String = "parked after \(number) attempt\(number == 1 ? "" : "s"): \(message)"
        if due == nil {
            execution.logger.error(
                "the run is parked", metadata: ["step": "\(attempt.step)", "error": "\(message)"])
        }
        try await commit(in: execution) { row in
            try row.noteFailure(of: number, error: message, event: event)
            guard let due else { return try row.release(as: .stuck, until: RunTable.never, error: reason) }
            return try row.park(until: due)
        }
        throw interrupt(.parked)
    }

    private func failure(of name: String, _ text: String) -> Event {
        let message = SagaState.message("\(Event.Kind.step.named(name)) \(text)")
        return append(Event(kind: .step, name: name, errorCode: .stepFailed, error: message))
    }
}
