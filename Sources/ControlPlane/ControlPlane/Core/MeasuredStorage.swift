import ApusNode
import ApusObservability
import ApusPrimitives
import ApusRaft
import Metrics
import NIOCore

/// Wraps the Raft log's storage, and measures how long each write takes to become durable. etcd has separate metrics
/// for its WAL and its database; this server has only the log, so it reports the same durations in both.
final class MeasuredStorage: NodeStorage {
    private struct Pending {
        let sequence: UInt64
        let start: NIODeadline
    }

    private let base: any NodeStorage
    private let durations = [
        Timer(label: "etcd_disk_wal_fsync_duration_seconds", factory: ApusObservability.lateBoundMetrics),
        Timer(label: "etcd_disk_wal_write_duration_seconds", factory: ApusObservability.lateBoundMetrics),
        Timer(label: "etcd_disk_backend_commit_duration_seconds", factory: ApusObservability.lateBoundMetrics),
    ]
    /// The writes that are not durable yet, in order of `sequence`. The Raft node limits how many can be pending.
    private let pending = Locked<[Pending]>([])
    private let isWritable = Locked(true)

    var isFull: Bool { !isWritable.withLock { $0 } }

    init(_ base: any NodeStorage) {
        self.base = base
    }

    var recovered: PersistentState { base.recovered }

    func start(_ events: @escaping @Sendable (NodeStorageEvent) -> Void) {
        base.start { [pending, durations, isWritable] event in
            if case .writable(let now) = event { isWritable.withLock { $0 = now } }
            if case .persisted(let sequence) = event {
                let done = pending.withLock { pending in
                    let count = pending.firstIndex { $0.sequence > sequence } ?? pending.count
                    defer { pending.removeFirst(count) }
                    return Array(pending.prefix(count))
                }
                let now = NIODeadline.now()
                for write in done {
                    for duration in durations { duration.recordNanoseconds((now - write.start).nanoseconds) }
                }
            }
            events(event)
        }
    }

    func append(_ write: Write) {
        if write.mustSync { pending.withLock { $0.append(Pending(sequence: write.sequence, start: .now())) } }
        base.append(write)
    }

    func beginSnapshot(_ metadata: SnapshotMetadata) throws -> any NodeSnapshotWriter {
        try base.beginSnapshot(metadata)
    }

    func readSnapshot(
        _ metadata: SnapshotMetadata, at offset: UInt64, maximumBytes: Int
    ) throws -> (bytes: Bytes, isLast: Bool) {
        try base.readSnapshot(metadata, at: offset, maximumBytes: maximumBytes)
    }

    func keep(_ snapshots: [SnapshotMetadata]) { base.keep(snapshots) }

    func close() async { await base.close() }
}
