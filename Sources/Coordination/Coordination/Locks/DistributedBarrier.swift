/// A barrier across processes: callers wait until enough have arrived, and later ones form the next round. Created by
/// `LockClient.barrier(_:parties:)`.
public struct DistributedBarrier: Sendable {
    /// The maximum number of parties. One transaction releases a round, and etcd allows it 128 operations.
    package static let maxParties = 128

    let client: LockClient
    let name: String
    let parties: Int

    /// Returns when the round is complete. A party that has given up, or whose lease has expired, does not count.
    ///
    /// - Throws: as `DistributedMutex.withLock`. After an error, the others may still have passed.
    public func wait(atMost timeout: Duration? = nil) async throws {
        let content = LockEntry.Content(kind: .barrier(parties: parties), holder: client.holder)
        try await client.acquire(name, content, until: client.calls.limit(after: timeout)) { _, _ in }
    }
}
