public import ApusPrimitives
public import ApusRaft

/// The persistent state of a node. `DiskStorage` and `MemoryStorage` implement it.
public protocol NodeStorage: Sendable {
    /// The state that was found at startup.
    var recovered: PersistentState { get }

    /// Installs the event handler, which may be called on any thread. The node calls this once, before any `append`.
    func start(_ events: @escaping @Sendable (NodeStorageEvent) -> Void)

    /// Queues a write without blocking. Writes are stored in call order, and reported by a `.persisted` event.
    func append(_ write: Write)

    /// Begins writing a snapshot of the state machine. It is called off the event loop, and may block on the disk.
    func beginSnapshot(_ metadata: SnapshotMetadata) throws -> any NodeSnapshotWriter

    /// Reads up to `maximumBytes` of a snapshot, and reports whether they are its last bytes. May block on the disk.
    func readSnapshot(
        _ metadata: SnapshotMetadata, at offset: UInt64, maximumBytes: Int
    ) throws -> (bytes: Bytes, isLast: Bool)

    /// Allows the storage to delete old snapshots, except those in `snapshots`. It is called on the event loop.
    func keep(_ snapshots: [SnapshotMetadata])

    /// Completes the pending writes, and releases the storage.
    func close() async
}

/// Writes one snapshot. The snapshot cannot be read, and does not survive a restart, until `finish` returns.
public protocol NodeSnapshotWriter {
    mutating func write(_ bytes: [UInt8]) throws
    /// Makes the snapshot durable, so that a restart finds it.
    mutating func finish() throws
    /// Discards the snapshot.
    mutating func cancel()
}

public enum NodeStorageEvent: Sendable {
    /// Every write up to and including this `Write.sequence` is on disk.
    case persisted(through: UInt64)
    /// Whether the disk has space. Writes wait while it has none.
    case writable(Bool)
    /// The storage failed, and the node must stop.
    case failed(NodeError)
}
