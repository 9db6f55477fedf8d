public import ApusPrimitives

extension Locked {
    /// Takes `permits` from the key's limit and waits until they are due. A cancelled wait gives them back.
    ///
    /// - Throws: a `ResilienceError` with the code `.rateLimited`, immediately, if the wait would exceed `maxWait` or
    ///   `Deadline.current`; `CancellationError` if the task is cancelled while it waits.
    @inlinable
    public func wait<Key>(
        _ permits: Int = 1, for key: Key, on time: TimeSource = .continuous
    ) async throws where State == KeyedRateLimiter<Key> {
        let now = time.now()
        let deadline = Deadline.current
        let wait = try withLock { limiter throws(ResilienceError) in
            try limiter.acquire(permits, for: key, at: now, until: deadline)
        }
        guard wait > .zero else { return }
        let due = now + wait
        do {
            try await time.sleep(until: due)
        } catch {
            withLock { $0.giveBack(permits, for: key, due: due, at: time.now()) }
            throw error
        }
    }

    /// Waits for the key's permits, and then calls `body`.
    ///
    /// - Throws: the errors of `wait`, without calling `body`; or the error of `body`.
    @inlinable
    public func run<Key, Value>(
        _ permits: Int = 1, for key: Key, on time: TimeSource = .continuous, _ body: () async throws -> Value
    ) async throws -> Value where State == KeyedRateLimiter<Key> {
        try await wait(permits, for: key, on: time)
        return try await body()
    }
}
