import ApusPrimitives
import ApusRaft
import ApusStorage
import Dispatch
import Foundation

/// The log's only writer, which runs on a dedicated thread. It combines the queued writes into one record and one sync.
final class LogWorker {
    private let shared: LogShared
    private let snapshots: SnapshotStore
    private let options: RaftLogOptions
    private let lock: DiskFile
    private var segments: SegmentWriter?
    private var partial: SnapshotFileWriter?
    private var position: LogPosition
    /// The latest term, vote and commit index. They go into the next record that is written.
    private var hardState: HardState
    private var batch: [Write] = []
    private var batchBytes = 0
    private var completions: [LogCompletion] = []
    private var buffer = RecordBuffer()
    private var nextRoomCheck = DispatchTime.now()
    /// The maximum total size of the writes that are combined into one log record. The limit keeps a batch small enough
    /// for a preallocated segment file. A record that does not fit needs more disk space, and the disk may be full.
    private let maximumBatchBytes: Int

    init(
        _ segments: SegmentWriter, after position: LogPosition, partial: SnapshotFileWriter?, lock: DiskFile,
        snapshots: SnapshotStore, shared: LogShared, options: RaftLogOptions
    ) {
        self.segments = segments
        self.position = position
        hardState = position.hardState
        self.partial = partial
        self.lock = lock
        self.snapshots = snapshots
        self.shared = shared
        self.options = options
        maximumBatchBytes = min(options.maximumBatchBytes, options.segmentBytes / 4)
    }

    func run() {
        var jobs: [LogShared.Job] = []
        var closing: [CheckedContinuation<Void, Never>] = []
        var isClosed = false
        checkForRoom()
        while !isClosed {
            shared.queue.take(into: &jobs, until: shared.hasRoom ? .distantFuture : nextRoomCheck)
            for job in jobs {
                switch job {
                case .write(let write, let completion): add(write, completion)
                case .compact:
                    flush()
                    compact()
                case .checkForRoom: nextRoomCheck = .now()
                case .close(let continuation):
                    isClosed = true
                    if let continuation { closing.append(continuation) }
                }
            }
            flush()
            checkForRoom()
        }
        storeCommitIndex()
        segments = nil
        partial = nil
        lock.unlock()
        for continuation in closing { continuation.resume() }
    }

    private func add(_ write: Write, _ completion: @escaping LogCompletion) {
        let bytes = write.byteCount
        if batchBytes + bytes > maximumBatchBytes { flush() }
        if let chunk = write.chunk {
            flush()
            store(chunk, of: write)
        }
        batch.append(write)
        completions.append(completion)
        batchBytes += bytes
        if let chunk = write.chunk, chunk.isLast {
            flush(resettingTo: chunk.snapshot)
            shared.compact(through: chunk.snapshot.index)
        }
    }

    private func flush(resettingTo snapshot: SnapshotMetadata? = nil) {
        if completions.isEmpty { return }
        for write in batch { hardState = write.hardState ?? hardState }
        if needsRecord || snapshot != nil {
            encode(resettingTo: snapshot)
            writeRecord(resettingTo: snapshot)
        }
        let failure = shared.failure
        for completion in completions { completion(failure.map { .failure($0) } ?? .success(())) }
        batch.removeAll(keepingCapacity: true)
        completions.removeAll(keepingCapacity: true)
        batchBytes = 0
    }

    /// Whether the batch changes the term, vote or entries. A new commit index alone can wait for the next record.
    private var needsRecord: Bool {
        hardState.term != position.hardState.term || hardState.votedFor != position.hardState.votedFor
            || batch.contains { !$0.entries.isEmpty }
    }

    private func encode(resettingTo snapshot: SnapshotMetadata?) {
        buffer.begin()
        if hardState != position.hardState { RecordItem.write(hardState, to: &buffer.writer) }
        if let snapshot { RecordItem.writeReset(index: snapshot.index, term: snapshot.term, to: &buffer.writer) }
        for write in batch where !write.entries.isEmpty { RecordItem.write(write.entries, to: &buffer.writer) }
    }

    /// Writes the record in `buffer`. If the disk is full, blocks until there is space.
    private func writeRecord(resettingTo snapshot: SnapshotMetadata?) {
        let highest = batch.lazy.compactMap { $0.entries.last?.index }.max() ?? .zero
        let last = batch.last { !$0.entries.isEmpty }?.entries.last
        retryWhileFull { () throws(DiskError) in
            try segments?.append(&buffer, after: position, highestIndex: highest)
            position.hardState = hardState
            if let snapshot {
                segments?.forgetOlder(keeping: highest)
                (position.lastIndex, position.lastTerm) = (snapshot.index, snapshot.term)
            }
            if let last { (position.lastIndex, position.lastTerm) = (last.index, last.term) }
        }
    }

    /// Retries `body` while the disk is full. Any other error marks the log as permanently failed.
    private func retryWhileFull(_ body: () throws(DiskError) -> Void) {
        while shared.failure == nil {
            do throws(DiskError) {
                return try body()
            } catch {
                let found = shared.error(for: error)
                if found.code != .full { return }
                shared.setRoom(false)
                if shared.isClosing {
                    // The log is being closed, so fail the write rather than make `close` wait for disk space.
                    shared.fail(found)
                    return
                }
                compact()
                Thread.sleep(forTimeInterval: Double(options.fullDiskRetryMilliseconds) / 1_000)
            }
        }
    }

    private func store(_ chunk: SnapshotChunk, of write: Write) {
        let end = chunk.offset + UInt64(chunk.bytes.count)
        retryWhileFull { () throws(DiskError) in
            if partial?.metadata != chunk.snapshot || partial?.source != chunk.source || chunk.offset == 0 {
                partial = try snapshots.beginPartial(chunk.snapshot, source: chunk.source)
            }
            guard let bytes = partial?.bytes, chunk.offset <= bytes else {
                shared.fail(
                    RaftLogError(
                        .failed,
                        "received offset \(chunk.offset) of the snapshot of entry \(chunk.snapshot.index)"
                            + " instead of \(partial?.bytes ?? 0)"))
                return
            }
            try partial?.append(chunk.bytes.array.suffix(Int(end - min(end, bytes))))
        }
        guard chunk.isLast else { return }
        // Store the hard state first, so that a crash cannot leave a snapshot whose term is later than the stored term.
        batch.append(Write(sequence: write.sequence, hardState: write.hardState, mustSync: true))
        completions.append { _ in }
        flush()
        retryWhileFull { () throws(DiskError) in
            try partial?.finish()
            _ = try snapshots.install(chunk.snapshot, from: SegmentDirectory.partialSnapshot)
            partial = nil
        }
    }

    private func compact() {
        guard let wanted = shared.takeCompaction(), let snapshot = snapshots.newest, shared.failure == nil else {
            return
        }
        do throws(DiskError) {
            try segments?.drop(through: min(wanted, snapshot.index))
        } catch {
            _ = shared.error(for: error)
        }
    }

    private func checkForRoom() {
        guard shared.failure == nil, segments?.hasSpare == false || !snapshots.hasReserve else {
            return shared.setRoom(true)
        }
        guard shared.hasRoom || nextRoomCheck <= .now() else { return }
        nextRoomCheck = .now() + .milliseconds(options.fullDiskRetryMilliseconds)
        do throws(DiskError) {
            try segments?.prepareSpare()
            try snapshots.prepareReserve()
            shared.setRoom(true)
        } catch {
            if shared.error(for: error).code == .full { shared.setRoom(false) }
        }
    }

    /// Writes the latest commit index when the log closes, so that after a restart the node can apply entries sooner.
    private func storeCommitIndex() {
        guard hardState != position.hardState, shared.failure == nil else { return }
        batch.removeAll()
        encode(resettingTo: nil)
        writeRecord(resettingTo: nil)
    }
}

extension Write {
    /// The approximate size of this write in bytes, as counted against the queue and batch limits of `RaftLogOptions`.
    var byteCount: Int {
        entries.reduce(64 + (chunk?.bytes.count ?? 0)) { $0 + $1.size }
    }
}
