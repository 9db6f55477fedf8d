import ApusPrimitives

extension ResiliencePolicy {
    /// Calls `body` under the policy's limits, retries and timeouts.
    ///
    /// From the outside in, the call passes: deadline, rate limit, load shedding, bulkhead, retry with its budget,
    /// hedge, breaker, attempt timeout. `Deadline.current` in `body` is the earliest of all deadlines that apply.
    /// `body` begins on the caller's thread unless the policy hedges.
    ///
    /// A rejection by the policy's own breaker is not retried, so calls fail immediately while it is open.
    ///
    /// - Parameters:
    ///   - safety: whether the call is idempotent. With the default, `.never`, the call is not hedged, and is retried
    ///     only if it definitely did not start.
    ///   - classify: decides whether to retry an error. If it is given, `safety` has no effect on retries.
    ///   - outcome: classifies an error for the breakers and the hedge: `.failure` if the callee is at fault (a refused
    ///     connection, a 500), `.success` if the callee rejected an invalid request (a 4xx), `.ignored` if the callee
    ///     never started the call.
    /// - Throws: a `ResilienceError` that says which mechanism ended the call, why, and when to retry; the error of
    ///   `body` if it is not retried; `CancellationError`.
    @inlinable
    public func run<Value: Sendable>(
        _ safety: RetrySafety = .never, classify: ((any Error) -> RetryDecision)? = nil,
        outcome: @Sendable (any Error) -> CircuitBreaker.Outcome = { _ in .failure },
        _ body: @Sendable (Attempt) async throws -> Value
    ) async throws -> Value {
        var call = newCall()
        var start: PolicyCall.Start
        if let first = try arrive(&call) { start = first } else { start = try await enter(&call) }
        while true {
            var failure: (any Error)?
            do {
                let value: Value
                if start.isHedged {
                    value = try await hedged(&call, safety, outcome, body)
                } else if let deadline = start.cutOff {
                    // A separate task lets the policy cancel the attempt without cancelling the caller.
                    value = try await deadline.keep(on: time) { [attempt = start.attempt] in try await body(attempt) }
                } else {
                    value = try await body(start.attempt)
                }
                if endIfInTime(&call) { return value }
            } catch {
                failure = error
            }
            start = try await again(&call, failure, safety, classify, outcome)
        }
    }

    /// Runs `body` under the policy, and if that fails, returns the fallback's result marked as degraded.
    ///
    /// - Parameters:
    ///   - answers: whether the fallback handles this error; by default, all but a cancellation.
    ///   - fallback: makes a substitute result from the call's error. The policy's deadline does not apply to it.
    /// - Throws: the call's error if the fallback does not handle it; a `ResilienceError` with the code
    ///   `.fallbackFailed` and the call's error as `cause` if the fallback throws; `CancellationError`.
    public func run<Value: Sendable>(
        _ safety: RetrySafety = .never, classify: ((any Error) -> RetryDecision)? = nil,
        outcome: @Sendable (any Error) -> CircuitBreaker.Outcome = { _ in .failure },
        answers: (any Error) -> Bool = Fallback.answers,
        fallback: (any Error) async throws -> Value, _ body: @Sendable (Attempt) async throws -> Value
    ) async throws -> Degradable<Value> {
        let failure: any Error
        do {
            return .full(try await run(safety, classify: classify, outcome: outcome, body))
        } catch {
            failure = error
        }
        guard answers(failure) else { throw failure }
        do {
            let value = try await fallback(failure)
            state.withLock { $0.counts.degraded += 1 }
            report(.degraded(because: failure))
            return .degraded(value, because: failure)
        } catch let second where !(second is CancellationError) {
            let error = Fallback(names.fallback).error(second, after: failure)
            state.withLock { $0.counts.reject(.fallback) }
            report(.rejected(by: .fallback, error))
            throw error
        }
    }
}
