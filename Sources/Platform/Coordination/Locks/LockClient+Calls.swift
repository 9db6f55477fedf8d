import ApusKV
import ApusPrimitives
import ApusResilience
import Logging

extension LockClient {
    private static let maxCallTime = Duration.seconds(30)

    private var ttl: Duration { .seconds(ttlSeconds) }

    /// One call to the store, short enough to leave time for another before the lease expires.
    func limited<Value: Sendable>(_ call: @Sendable () async throws -> Value) async throws -> Value {
        let timeout = min(ttl / 4, Self.maxCallTime)
        do {
            // Renewal and release must outlast the deadline of the caller.
            return try await Deadline.$current.withValue(nil) {
                try await Deadline(after: timeout, from: time.now()).run(on: time, call)
            }
        } catch is ResilienceError {
            throw CoordinationError(.timeout, "the store did not answer within \(timeout)", retry: .after(.zero))
        }
    }

    /// Repeats `body` while the store is unavailable, but not after `limit`.
    func retrying<Value>(
        until limit: MonotonicTime = .distantFuture, _ body: () async throws -> Value
    ) async throws -> Value {
        let policy = RetryPolicy(
            maxAttempts: .max, baseDelay: .milliseconds(50), maxDelay: min(ttl / 10, .seconds(3)), jitter: .full)
        let transient: [CoordinationError.Code] = [.unavailable, .timeout, .overloaded]
        var random = SystemRandomNumberGenerator()
        var failures = 0
        while true {
            try Task.checkCancellation()
            do {
                return try await body()
            } catch let error as CoordinationError where transient.contains(error.code) && time.now() < limit {
                failures += 1
                if failures == 1 {
                    logger.warning("the store of locks is unavailable", metadata: ["error": "\(error)"])
                }
                try await time.sleep(
                    until: min(limit, time.now() + policy.delay(afterAttempt: failures, using: &random)))
            }
        }
    }

    /// Returns when `range` may have changed since `revision`, at `limit` at the latest.
    func waitForChange(of range: KeyRange, after revision: Revision, until limit: MonotonicTime = .distantFuture)
        async throws
    {
        // A store that was restored from a backup changes without an event, so no watch is trusted for long.
        let deadline = Deadline(expires: min(limit, time.now() + ttl))
        try await retrying(until: limit) {
            do {
                try await Deadline.$current.withValue(nil) {
                    try await deadline.run(on: time) { try await nextEvent(in: range, after: revision) }
                }
            } catch let error as CoordinationError where error.code == .compacted {
                return
            } catch is ResilienceError {
                return
            }
        }
    }

    private func nextEvent(in range: KeyRange, after revision: Revision) async throws {
        let watch = try await store.watch(range, from: revision.next)
        defer { watch.cancel() }
        for try await batch in watch where !batch.events.isEmpty { return }
    }
}
