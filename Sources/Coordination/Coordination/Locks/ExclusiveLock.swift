/// A mutex on any store: a `DistributedMutex`, or the `BestEffortMutex` of a cache store such as Redis.
package protocol ExclusiveLock: Sendable {
    /// Waits for the lock, runs `body`, and releases it, as `DistributedMutex.withLock(waitingAtMost:_:)` describes.
    func withLock<Value: Sendable>(
        waitingAtMost timeout: Duration?, _ body: @escaping @Sendable (HeldLock) async throws -> Value
    ) async throws -> Value
}
