public import ApusCoordination
import ApusPrimitives
import ApusResilience

/// A lock that has one holder at a time as long as its store remembers it. Made by `BestEffortLockClient.mutex(_:)`.
public struct BestEffortMutex: ExclusiveLock {
    static let polling = RetryPolicy(
        maxAttempts: .max, baseDelay: .milliseconds(5), maxDelay: .milliseconds(200), jitter: .full)

    let client: BestEffortLockClient
    let name: String

    private var calls: LockCalls { client.calls }

    /// Waits for the lock, runs `body`, and releases it. If the lock is found lost meanwhile, `body` is cancelled.
    ///
    /// - Parameter timeout: as for `DistributedMutex.withLock`.
    /// - Throws: as `DistributedMutex.withLock`.
    public func withLock<Value: Sendable>(
        waitingAtMost timeout: Duration? = nil, _ body: @escaping @Sendable (HeldLock) async throws -> Value
    ) async throws -> Value {
        try await hold(announcing: nil, waitingAtMost: timeout, body)
    }

    func hold<Value: Sendable>(
        announcing announcement: String?, waitingAtMost timeout: Duration?,
        _ body: @escaping @Sendable (HeldLock) async throws -> Value
    ) async throws -> Value {
        let name = try LockName(name)
        let owner = try LockOwner.uniqueValue(holder: client.holder, announcement: announcement)
        let (token, sent) = try await acquire(name, for: owner, until: calls.limit(after: timeout))
        let lease = LockLease(for: name, ttl: calls.ttl, sent: sent, calls: calls) {
            let isOwn = try await client.translating {
                try await client.store.extend(Self.key(name), ttl: calls.ttl, ifEqualTo: owner)
            }
            guard isOwn else { throw CoordinationError(.leaseNotFound, "the store no longer has it") }
        } release: {
            try await client.store.delete(Self.key(name), ifEqualTo: owner)
        }
        let held = HeldLock(token: FencingToken(lock: name.text, number: token), lease: lease)
        return try await lease.keeping {
            try Task.checkCancellation()
            try held.check()
            return try await lease.guarding { try await body(held) }
        }
    }

    static func key(_ name: LockName) -> String { "lock:\(name.text)" }

    private func acquire(_ name: LockName, for owner: Bytes, until limit: MonotonicTime) async throws
        -> (token: Int64, sent: MonotonicTime)
    {
        var random = SystemRandomNumberGenerator()
        var attempts = 0
        while true {
            let (sent, response) = try await ask(name, for: owner, until: limit)
            switch response {
            case .granted(let token): return (token, sent)
            case .held(let other) where calls.time.now() >= limit:
                throw CoordinationError(
                    .lockBusy, "\(name) is held by \(LockOwner(other).holder)", retry: .after(.zero))
            case .held:
                attempts += 1
                let backoff = Self.polling.delay(afterAttempt: attempts, using: &random)
                try await calls.time.sleep(until: min(limit, calls.time.now() + backoff))
            }
        }
    }

    private func ask(_ name: LockName, for owner: Bytes, until limit: MonotonicTime) async throws
        -> (sent: MonotonicTime, LockAnswer)
    {
        do {
            return try await calls.retrying(until: limit) {
                let sent = calls.time.now()
                let response = try await calls.limited {
                    try await client.translating {
                        try await client.store.lock(Self.key(name), for: owner, ttl: calls.ttl)
                    }
                }
                return (sent, response)
            }
        } catch {
            // The lock may have been granted. Release it in a separate task, because this one may be cancelled.
            _ = await Task {
                try await calls.limited { try await client.store.delete(Self.key(name), ifEqualTo: owner) }
            }
            .result
            throw error
        }
    }
}
