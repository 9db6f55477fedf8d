import ApusNode
import ApusPrimitives
import ApusRaft

/// An in-memory storage that fails on request.
final class FaultyStorage: NodeStorage {
    private struct Listener {
        var notify: (@Sendable (NodeStorageEvent) -> Void)?
    }

    private let memory = MemoryStorage()
    private let held = Locked<[Write]?>(nil)
    private let listener = Locked(Listener())

    var recovered: PersistentState { memory.recovered }

    func start(_ events: @escaping @Sendable (NodeStorageEvent) -> Void) {
        listener.withLock { $0.notify = events }
        memory.start(events)
    }

    /// Simulates a failed sync, after which no write completes.
    func fail() {
        report(.failed(NodeError(.failed, "the disk does not take what it is given")))
    }

    func report(_ event: NodeStorageEvent) {
        listener.withLock { $0.notify }?(event)
    }

    /// Simulates a stalled disk: writes wait until `resume`.
    func hang() { held.withLock { $0 = $0 ?? [] } }

    func resume() {
        // Under the lock, so that no new write overtakes these.
        held.withLock { held in
            for write in held ?? [] { memory.append(write) }
            held = nil
        }
    }

    func append(_ write: Write) {
        let isHeld = held.withLock { held in
            held?.append(write)
            return held != nil
        }
        if !isHeld { memory.append(write) }
    }

    func beginSnapshot(_ metadata: SnapshotMetadata) throws -> any NodeSnapshotWriter {
        try memory.beginSnapshot(metadata)
    }

    func readSnapshot(
        _ metadata: SnapshotMetadata, at offset: UInt64, maximumBytes: Int
    ) throws -> (bytes: Bytes, isLast: Bool) {
        try memory.readSnapshot(metadata, at: offset, maximumBytes: maximumBytes)
    }

    func keep(_ snapshots: [SnapshotMetadata]) { memory.keep(snapshots) }

    func close() async { await memory.close() }
}
