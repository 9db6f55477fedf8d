/// A lock for many readers or one writer, across processes. A reader waits for earlier writers, so neither side starves.
/// Made by `LockClient.readWriteLock(_:)`.
public struct DistributedReadWriteLock: Sendable {
    let client: LockClient
    let name: String

    /// As `DistributedMutex.withLock`, but shared with other readers. Each reader has its own token, so readers that
    /// write with it fence each other off.
    public func withReadLock<Value: Sendable>(
        waitingAtMost timeout: Duration? = nil, _ body: @escaping @Sendable (HeldLock) async throws -> Value
    ) async throws -> Value {
        let content = LockEntry.Content(kind: .readWriteLock, holder: client.holder, isReader: true)
        return try await client.hold(name, content, waitingAtMost: timeout, body)
    }

    /// As `DistributedMutex.withLock`.
    package func withWriteLock<Value: Sendable>(
        waitingAtMost timeout: Duration? = nil, _ body: @escaping @Sendable (HeldLock) async throws -> Value
    ) async throws -> Value {
        try await client.hold(name, .init(kind: .readWriteLock, holder: client.holder), waitingAtMost: timeout, body)
    }
}
