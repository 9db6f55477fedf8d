import ApusPrimitives
import ApusResilience

extension LockClient {
    /// Waits for the turn of a claim, and runs `body` under it. A waiter that loses its lease joins the queue again.
    func hold<Value: Sendable>(
        _ name: String, _ content: LockEntry.Content, waitingAtMost timeout: Duration?,
        _ body: @escaping @Sendable (HeldLock) async throws -> Value
    ) async throws -> Value {
        let limit = limit(after: timeout)
        while true {
            var wasAcquired = false
            do {
                return try await acquire(name, content, until: limit) { attempt, own in
                    wasAcquired = true
                    return try await attempt.hold(own, body)
                }
            } catch let error as CoordinationError where error.code == .lockLost && !wasAcquired {
                guard time.now() >= limit else { continue }
                throw CoordinationError(
                    .lockBusy, "lock '\(name)' was not acquired in time", retry: .after(.zero), cause: error)
            }
        }
    }

    /// Waits for the turn of a claim under one lease, and withdraws the claim after `body`.
    func acquire<Value>(
        _ name: String, _ content: LockEntry.Content, until limit: MonotonicTime,
        _ body: (LockAttempt, LockEntry) async throws -> Value
    ) async throws -> Value {
        let name = try LockName(name)
        if let problem = content.kind.problem { throw CoordinationError(.invalidRequest, "\(name): \(problem)") }
        return try await LockLease.with(for: name, client: self, until: limit) { lease in
            let attempt = LockAttempt(client: self, name: name, content: content, lease: lease, limit: limit)
            let own = try await lease.guarding { try await attempt.acquire() }
            return try await body(attempt, own)
        }
    }

    func limit(after timeout: Duration?) -> MonotonicTime {
        min(timeout.map { time.now() + $0 } ?? .distantFuture, Deadline.current?.expires ?? .distantFuture)
    }
}
