package import ApusPrimitives
package import ApusRaft
import ApusStorage

/// Writes a new snapshot of this node's state machine. The snapshot takes effect when `finish` returns, and is
/// discarded if the writer is released before then.
///
/// The writer's methods block on disk I/O, so do not call them on an event loop or the cooperative thread pool.
package final class SnapshotWriter {
    package let metadata: SnapshotMetadata
    private var file: SnapshotFileWriter
    private let name: String
    private let store: SnapshotStore
    private let shared: LogShared
    private var isOpen = true

    init(_ file: SnapshotFileWriter, name: String, store: SnapshotStore, shared: LogShared) {
        metadata = file.metadata
        self.file = file
        self.name = name
        self.store = store
        self.shared = shared
    }

    deinit {
        // Delete the unfinished snapshot file. If that fails, the file is deleted when the log is next opened.
        if isOpen { try? store.discard(name) }
    }

    /// Appends data to the snapshot.
    ///
    /// - Throws: `RaftLogError`: `.full` if the disk is full even after using the space reserved for snapshots;
    ///   `.failed` for any other disk error. If the log has already failed, throws that earlier error.
    package func append(_ bytes: Bytes) throws(RaftLogError) {
        if let failure = shared.failure { throw failure }
        let end = file.bytes + UInt64(bytes.count)
        do throws(DiskError) {
            try store.usingReserve(for: name) { () throws(DiskError) in
                try file.append(bytes.array.suffix(Int(end - file.bytes)))
            }
        } catch {
            throw shared.error(for: error)
        }
    }

    /// Makes the snapshot durable, after which `DiskLog.compact` can shorten the log.
    ///
    /// - Throws: `RaftLogError` `.full` or `.failed`; `.outdated` if a snapshot at this index or later finished first.
    package func finish() throws(RaftLogError) {
        if let failure = shared.failure { throw failure }
        let isInstalled: Bool
        do throws(DiskError) {
            try store.usingReserve(for: name) { () throws(DiskError) in try file.finish() }
            isInstalled = try store.install(metadata, from: name)
        } catch {
            throw shared.error(for: error)
        }
        isOpen = false
        if !isInstalled {
            throw RaftLogError(.outdated, "there is a later snapshot than entry \(metadata.index)")
        }
    }
}
