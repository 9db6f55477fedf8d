package import ApusRaft
package import ApusStorage
import Foundation

/// A node's Raft log on disk: entries, hard state and snapshots in one directory.
///
/// Concurrent writes share one record and one `fdatasync`, on the log's own thread. Acknowledged writes survive a crash
/// or power failure at any moment. Opening the log removes an incomplete last write, and rejects a damaged log. After
/// a failed sync, all further writes fail. `docs/internals/raft-log.md` describes the format and the rules.
package final class DiskLog: Sendable {
    private let shared: LogShared
    private let snapshots: SnapshotStore

    /// The state that was recovered from disk.
    package struct Recovered: Sendable {
        /// The state to pass to `Raft.init`. It has only the snapshot's metadata; `readSnapshot` reads the data.
        package let state: PersistentState
        /// The size of an incomplete write that was removed after a crash; it was never acknowledged.
        package let tornBytes: Int

        /// Whether the directory held no Raft state, as on a node's first start.
        package var isFirstStart: Bool { state == PersistentState() }
    }

    private init(shared: LogShared, snapshots: SnapshotStore) {
        self.shared = shared
        self.snapshots = snapshots
    }

    deinit {
        shared.close(nil)
    }

    /// Opens the log in a directory, which is created if necessary. Blocks until everything is read.
    ///
    /// - Throws: `RaftLogError`: `.locked` if another log has the directory open; `.full` if the disk is full;
    ///   `.corrupt` if a file is damaged, missing or replaced; `.failed` for any other disk error. A `.corrupt` error
    ///   names the file and offset, and leaves all files unchanged.
    package static func open(
        folder: String, options: RaftLogOptions = RaftLogOptions()
    ) throws(RaftLogError) -> (log: DiskLog, recovered: Recovered) {
        try open(folder: folder, options: options, disk: .posix)
    }

    package static func open(
        folder: String, options: RaftLogOptions, disk: Disk
    ) throws(RaftLogError) -> (log: DiskLog, recovered: Recovered) {
        do {
            return try opened(SegmentDirectory(path: folder, disk: disk), options)
        } catch let error as RaftLogError {
            throw error
        } catch let error as DiskError {
            throw RaftLogError(error, in: folder)
        } catch {
            throw RaftLogError(.failed, "cannot use the directory \(folder)", cause: error)
        }
    }

    private static func opened(
        _ folder: SegmentDirectory, _ options: RaftLogOptions
    ) throws -> (log: DiskLog, recovered: Recovered) {
        let lock = try folder.lock()
        let shared = LogShared(path: folder.folder.path, options: options)
        let snapshots = SnapshotStore(
            folder: folder, reserveBytes: options.snapshotReserveBytes, onRelease: shared.checkForRoom)
        let snapshot = try snapshots.recover()
        let found = try SegmentRecovery(folder: folder, options: options).run(after: snapshot)
        try folder.installation.remove(found.leftovers)
        try snapshots.removeUnfinished()
        let partial = try snapshots.resumePartial()
        var segments = try SegmentWriter(found, in: folder, options: options)
        try folder.installation.recordAll(
            folder.segments().map(SegmentDirectory.part) + snapshots.names().map { .constant($0) })
        if found.isReset, let snapshot {
            var record = RecordBuffer()
            record.begin()
            RecordItem.writeReset(index: snapshot.index, term: snapshot.term, to: &record.writer)
            try segments.append(&record, after: found.diskPosition, highestIndex: .zero)
            segments.forgetOlder(keeping: .zero)
        }
        let position = found.state.position
        let thread = Thread { [segments] in
            LogWorker(
                segments, after: position, partial: partial, lock: lock, snapshots: snapshots, shared: shared,
                options: options
            ).run()
        }
        thread.name = "apus-raft-log"
        thread.start()
        let arrived = partial.flatMap { partial in
            partial.source.map { PartialSnapshot(metadata: partial.metadata, source: $0, bytes: partial.bytes) }
        }
        let state = PersistentState(
            hardState: found.state.hardState, snapshot: snapshot, entries: found.state.entries, partialSnapshot: arrived
        )
        return (DiskLog(shared: shared, snapshots: snapshots), Recovered(state: state, tornBytes: found.tornBytes))
    }

    /// Queues a write for the log's thread. Never blocks.
    ///
    /// - Parameter onDurable: Called once, when the write is durable or has failed. Calls are made on the log's thread,
    ///   in the order of the writes, and must return quickly. A failed write may or may not be on disk.
    /// - Throws: `RaftLogError`: `.overloaded` if too many writes are queued, in which case this write has no effect;
    ///   `.failed` after a disk failure; `.closed`.
    package func append(
        _ write: Write, onDurable: @escaping @Sendable (Result<Void, RaftLogError>) -> Void
    ) throws(RaftLogError) {
        try shared.add(write, bytes: write.byteCount, onDurable)
    }

    /// Removes the segment files whose entries all lie at or before `index` and are covered by a snapshot.
    package func compact(through index: LogIndex) {
        shared.compact(through: index)
    }

    /// The error that has made the log unwritable, or nil if the log has not failed.
    package var failure: RaftLogError? { shared.failure }

    /// Whether the disk has space for another segment file and for `RaftLogOptions.snapshotReserveBytes`. If not,
    /// writes succeed until the current segment is full, and then wait. Stop adding entries while this is false, so
    /// that the remaining space is left for recording elections.
    package var hasRoom: Bool { shared.hasRoom }

    /// Sets or replaces the observer of `hasRoom`. It runs on the log's thread at each change, and must return quickly.
    package func onRoomChange(_ observer: @escaping @Sendable (_ hasRoom: Bool) -> Void) {
        shared.observeRoom(observer)
    }

    /// The newest snapshot.
    package var snapshot: SnapshotMetadata? { snapshots.newest }

    /// Begins a snapshot of the state machine.
    ///
    /// - Throws: `RaftLogError`: `.outdated` if a snapshot at this index or a later one exists; `.full`; `.failed`.
    package func writeSnapshot(_ metadata: SnapshotMetadata) throws(RaftLogError) -> sending SnapshotWriter {
        if let failure { throw failure }
        let begun: (writer: SnapshotFileWriter, name: String)?
        do throws(DiskError) {
            begun = try snapshots.begin(metadata)
        } catch {
            throw shared.error(for: error)
        }
        guard let begun else {
            throw RaftLogError(.outdated, "there is already a snapshot of entry \(metadata.index) or later")
        }
        return SnapshotWriter(begun.writer, name: begun.name, store: snapshots, shared: shared)
    }

    /// Opens a snapshot that is on disk: the newest, or one that `removeSnapshots` kept.
    ///
    /// - Throws: `RaftLogError` `.outdated` when it does not exist; `.corrupt`, `.failed`.
    package func readSnapshot(_ metadata: SnapshotMetadata) throws(RaftLogError) -> SnapshotReader {
        do {
            return try snapshots.reader(metadata)
        } catch let error as RaftLogError {
            throw error
        } catch {
            throw RaftLogError(.failed, "cannot read the snapshot of entry \(metadata.index)", cause: error)
        }
    }

    /// Removes all snapshots except the newest and those listed in `used`.
    package func removeSnapshots(keeping used: [SnapshotMetadata]) throws(RaftLogError) {
        do throws(DiskError) {
            try snapshots.remove(keeping: used)
        } catch {
            throw RaftLogError(.failed, "cannot remove an old snapshot", cause: error)
        }
    }

    /// Completes all waiting writes, and unlocks the directory.
    package func close() async {
        await withCheckedContinuation { shared.close($0) }
    }
}
