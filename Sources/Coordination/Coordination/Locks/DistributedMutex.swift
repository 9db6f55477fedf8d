/// A lock with one holder at a time, across processes. Made by `LockClient.mutex(_:)`.
public struct DistributedMutex: ExclusiveLock {
    let client: LockClient
    let name: String

    /// Waits for the lock, runs `body`, and releases it. If the lock is lost meanwhile, `body` is cancelled.
    ///
    /// - Parameter timeout: how long to wait for other holders or an unavailable store; `.zero` tries once, nil waits until
    ///   the task is cancelled or its `Deadline` passes. It does not interrupt a call to the store, or `body`.
    /// - Throws: what `body` throws; `CancellationError`; `CoordinationError`: `.lockBusy` after `timeout`, `.lockLost`
    ///   whatever `body` returned or threw (that is its `cause`), `.invalidRequest` for a name that is invalid or in use as
    ///   another kind, `.overloaded` beyond `LockClient.maxClaims`, or the error of the store.
    public func withLock<Value: Sendable>(
        waitingAtMost timeout: Duration? = nil, _ body: @escaping @Sendable (HeldLock) async throws -> Value
    ) async throws -> Value {
        try await client.hold(name, .init(kind: .mutex, holder: client.holder), waitingAtMost: timeout, body)
    }
}
