public import ApusPrimitives

extension Locked where State == CircuitBreaker {
    /// Calls `body` if the breaker permits it, and records the outcome.
    ///
    /// A cancelled call is not counted, unless `Deadline.current` has passed. In that case it counts as a failure, so
    /// that a callee that hangs opens the breaker.
    ///
    /// - Parameter outcome: classifies an error: `.failure` if the callee is at fault (a refused connection, a 500),
    ///   `.success` if the callee rejected an invalid request (a 4xx), `.ignored` if it is unrelated to the callee.
    /// - Throws: a `ResilienceError` with the code `.circuitOpen` if the call is rejected, or the error of `body`.
    public func run<Value>(
        on time: TimeSource = .continuous, outcome: (any Error) -> CircuitBreaker.Outcome = { _ in .failure },
        _ body: () async throws -> Value
    ) async throws -> Value {
        let permit = try withLock { breaker throws(ResilienceError) in try breaker.acquire(at: time.now()) }
        do {
            let value = try await body()
            withLock { _ = $0.record(permit, .success, at: time.now()) }
            return value
        } catch {
            let now = time.now()
            let verdict = CircuitBreaker.Outcome(of: error, at: now, outcome)
            withLock { _ = $0.record(permit, verdict, at: now) }
            throw error
        }
    }
}

extension CircuitBreaker.Outcome {
    /// Classifies an error with `outcome`, unless it is a `CancellationError`. A cancellation is `.failure` if
    /// `Deadline.current` has passed, because the callee was too slow, and is otherwise `.ignored`.
    public init(of error: any Error, at now: MonotonicTime, _ outcome: (any Error) -> Self) {
        if error is CancellationError {
            self = Deadline.current?.hasPassed(at: now) == true ? .failure : .ignored
        } else {
            self = outcome(error)
        }
    }
}
