import ApusPrimitives
public import ApusResilience
import Logging

extension WorkflowSteps {
    /// Runs `body` until an attempt succeeds, and records the result. A replay returns that result and skips `body`.
    ///
    /// An attempt that a crash interrupts is repeated, whatever `retry` says. So make `body` idempotent, for example
    /// with `WorkflowStepContext.idempotencyKey`.
    ///
    /// - Parameters:
    ///   - name: stored in the history; several steps may share a name.
    ///   - retry: the maximum number of attempts, and the backoff between them. No worker is occupied during a backoff.
    ///     An interrupted attempt does not count toward the maximum. Attempts that cannot reach their service are not
    ///     counted in the first 60 s of the outage.
    ///   - timeout: the time limit of each attempt, which `body` sees as `Deadline.current`.
    /// - Returns: the result of `body`, encoded as JSON and decoded again, so that it is the same as in a replay.
    /// - Throws: `WorkflowError`: `stepAborted`, `stepFailed`.
    public func callAsFunction<Value: Codable & Sendable>(
        _ name: String, retry: RetryPolicy = .classic, timeout: Duration = .seconds(10),
        _ body: @Sendable (WorkflowStepContext) async throws -> Value
    ) async throws -> Value {
        try await step(name, retry: retry, timeout: timeout, coding: WorkflowCoding(), body)
    }

    /// Runs a step that needs no context.
    public func callAsFunction<Value: Codable & Sendable>(
        _ name: String, retry: RetryPolicy = .classic, timeout: Duration = .seconds(10),
        _ body: @Sendable () async throws -> Value
    ) async throws -> Value {
        try await step(name, retry: retry, timeout: timeout, coding: WorkflowCoding()) { _ in try await body() }
    }

    /// Runs a step without a result.
    public func callAsFunction(
        _ name: String, retry: RetryPolicy = .classic, timeout: Duration = .seconds(10),
        _ body: @Sendable (WorkflowStepContext) async throws -> Void
    ) async throws {
        try await step(name, retry: retry, timeout: timeout, coding: .nothing, body)
    }

    /// Runs a step that has no result and needs no context.
    public func callAsFunction(
        _ name: String, retry: RetryPolicy = .classic, timeout: Duration = .seconds(10),
        _ body: @Sendable () async throws -> Void
    ) async throws {
        try await step(name, retry: retry, timeout: timeout, coding: .nothing) { _ in try await body() }
    }

    /// - Parameter parks: if true, running out of attempts suspends the run for an operator instead of failing it.
    func step<Value>(
        _ name: String, retry: RetryPolicy, timeout: Duration, coding: WorkflowCoding<Value>, parks: Bool = false,
        _ body: @Sendable (WorkflowStepContext) async throws -> Value
    ) async throws -> Value {
        let key = "\(prefix)/\(label(.step, name))"
        let event = try await nextEvent(.step, name) { execution in
            let (worker, earlier) = (execution.worker, progress.pending)
            let context = try await beginAttempt(
                of: name, key: worker.gate?.idempotencyKey(for: key) ?? key, in: execution)
            let start = worker.time.now()
            func report(_ outcome: String) {
                worker.attempted(
                    name, of: execution.run.status.workflow, outcome: outcome, took: worker.time.now() - start)
            }
            let value: Value
            do {
                value = try await execution.traced("step \(name)") {
                    try await execution.run.attempt(
                        name, number: context.attempt, timeout: timeout, crashes: execution.crashes
                    ) {
                        try await body(context)
                    }
                }
            } catch let abort as WorkflowAbort {
                report("aborted")
                return append(
                    Event(kind: .step, name: name, errorCode: .stepAborted, error: SagaState.message(abort.reason)))
            } catch {
                if Task.isCancelled { throw interrupt(.abandoned(CancellationError())) }
                report("failed")
                let delay: Duration? = recordFailure(error, earlier: earlier, retry: retry, at: worker.clock.now())
                if delay != nil || parks { try await postpone(by: delay, after: error, in: execution) }
                return failure(of: name, "failed in attempt \(context.attempt): \(ErrorText.describe(error))")
            }
            report("succeeded")
            do {
                return append(Event(kind: .step, name: name, value: try worker.checked(coding.encode(value))))
            } catch {
                return failure(of: name, "has a result that cannot be stored: \(error)")
            }
        }
        return try outcome(of: event, by: coding)
    }

    /// Records that the step is about to run. If the process then crashes and restarts with new workflow code, this
    /// record shows that the step may have run, even if the new code omits the step.
    private func beginAttempt(of name: String, key: String, in execution: WorkflowExecution) async throws
        -> WorkflowStepContext
    {
        let now = execution.worker.clock.now()
        if let due = progress.pending?.until, due > now { try await commit(in: execution) { try $0.park(until: due) } }
        if execution.worker.isStopping { throw interrupt(.yields) }
        let attempt = (progress.pending?.attempts ?? 0) + 1
        var failures = progress.pending?.failures
        failures?.beginRetry(due: progress.pending?.until, at: now)
        progress.pending = .init(
            kind: .step, name: name, since: now, attempts: attempt, error: progress.pending?.error, failures: failures)
        try await commit(in: execution, nil)
        return WorkflowStepContext(
            workflowID: id, idempotencyKey: key, attempt: attempt, fencingToken: execution.run.claim.token)
    }

    /// Returns the backoff before the next attempt, or nil if the attempts are used up.
    ///
    /// - Parameter earlier: this step's record as it was before the failed attempt; it holds the previous backoff.
    private func recordFailure(
        _ error: any Error, earlier: WorkflowStatus.Pending?, retry: RetryPolicy, at now: Int64
    ) -> Duration? {
        var random = SystemRandomNumberGenerator()
        var failures = progress.pending?.failures ?? StepFailures()
        let wasNotSent = (error as? any SendingError)?.wasNotSent == true
        let isCounted = failures.record(wasNotSent: wasNotSent, hasDeadline: false, at: now)
        progress.pending?.failures = failures
        guard isCounted else { return failures.outageDelay(policy: retry, deadline: nil, at: now, using: &random) }
        guard failures.count < retry.maxAttempts else { return nil }
        let previous = earlier.flatMap { wait in wait.until.map { Duration.milliseconds($0 - wait.since) } } ?? .zero
        var delay = retry.delay(afterAttempt: failures.count, previous: previous, using: &random)
        if case .retryAfter(let wanted) = RetryDecision.standard(error) { delay = max(delay, wanted) }
        return delay
    }

    /// Suspends the run for `delay`, or until an operator acts if `delay` is nil. It always throws, in order to exit
    /// the workflow's code. The run later resumes by replaying that code from the start.
    private func postpone(by delay: Duration?, after error: any Error, in execution: WorkflowExecution) async throws {
        let due: Int64? = delay.map(execution.worker.moment)
        progress.pending?.since = execution.worker.clock.now()
        progress.pending?.until = due
        let message: String = SagaState.message(of: error)
        progress.pending?.error = message
        let attempt: Int = progress.pending?.attempts ?? 1
        let event: Int = progress.position + progress.events.count + 1
        // Do not reword "parked after". At startup, a worker retries stuck runs unless their error has this prefix.
        let reason: String = "parked after \(attempt) attempt\(attempt == 1 ? "" : "s"): \(message)"
        if due == nil { execution.logger.error("the job has no attempt left", metadata: ["error": "\(message)"]) }
        try await commit(in: execution) { row in
            try row.noteFailure(of: attempt, error: message, event: event)
            guard let due else { return try row.release(as: .stuck, until: RunTable.never, error: reason) }
            return try row.park(until: due)
        }
    }

    private func failure(of name: String, _ text: String) -> Event {
        let message = SagaState.message("\(Event.Kind.step.named(name)) \(text)")
        return append(Event(kind: .step, name: name, errorCode: .stepFailed, error: message))
    }
}
