import ApusPrimitives
import ApusResilience
import Logging

/// A timeout and a circuit breaker, so that a slow or unavailable store does not block callers that can do without it.
struct StoreGuard: Sendable {
    private let timeout: Duration
    private let time: TimeSource
    private let logger: Logger
    private let breaker = Locked(
        CircuitBreaker(
            "cache store",
            configuration: .init(window: .calls(10), minimumCalls: 5, openFor: .seconds(1), halfOpenProbes: 1)))
    private let lastWarning = Locked(MonotonicTime(nanoseconds: .min))

    init(timeout: Duration, time: TimeSource, logger: Logger) {
        (self.timeout, self.time, self.logger) = (timeout, time, logger)
    }

    /// - Throws: `CacheError`, `CancellationError`.
    func call<Value: Sendable>(_ body: @Sendable () async throws -> Value) async throws -> Value {
        do {
            return try await breaker.run(on: time, outcome: Self.outcome) {
                // A caller's short deadline must not count as a failure of the store.
                try await Deadline.$current.withValue(nil) {
                    try await Deadline.within(timeout, on: time, body)
                }
            }
        } catch {
            try Task.checkCancellation()
            warn(of: error)
            throw error as? CacheError
                ?? CacheError(.unavailable, "the store does not respond", retry: .after(.seconds(1)), cause: error)
        }
    }

    /// A rejection counts as a success, because the store has responded.
    private static func outcome(of error: any Error) -> CircuitBreaker.Outcome {
        if error is CancellationError { return .ignored }
        return ((error as? CacheError)?.code ?? .unavailable) == .unavailable ? .failure : .success
    }

    private func warn(of error: any Error) {
        let now = time.now()
        let isDue = lastWarning.withLock { last in
            guard now >= last + .seconds(30) else { return false }
            last = now
            return true
        }
        if isDue {
            logger.warning("continuing without the cache store", metadata: ["error": "\(ErrorText.describe(error))"])
        }
    }
}
