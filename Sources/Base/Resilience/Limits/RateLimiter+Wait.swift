public import ApusPrimitives

extension Locked where State == RateLimiter {
    /// Reserves `permits` and waits until the rate allows their use. If the wait is cancelled, they are given back.
    ///
    /// - Throws: a `ResilienceError` with the code `.rateLimited`, immediately, if the wait would exceed `maxWait` or
    ///   `Deadline.current`; `CancellationError` if the task is cancelled while it waits.
    public func wait(_ permits: Int = 1, on time: TimeSource = .continuous) async throws {
        let now = time.now()
        let deadline = Deadline.current
        let wait = try withLock { limiter throws(ResilienceError) in
            try limiter.acquire(permits, at: now, until: deadline)
        }
        guard wait > .zero else { return }
        let due = now + wait
        do {
            try await time.sleep(until: due)
        } catch {
            withLock { $0.giveBack(permits, due: due, at: time.now()) }
            throw error
        }
    }

    /// Waits for the permits, and then calls `body`.
    ///
    /// - Throws: the errors of `wait`, without calling `body`; or the error of `body`.
    public func run<Value>(
        _ permits: Int = 1, on time: TimeSource = .continuous, _ body: () async throws -> Value
    ) async throws -> Value {
        try await wait(permits, on: time)
        return try await body()
    }
}
