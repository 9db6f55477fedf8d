public import ApusPrimitives
public import ApusRaft

/// A node's storage in a directory, backed by a `DiskLog`.
///
/// Acknowledged writes survive a crash or power failure at any moment. A failed sync stops the node, and a full disk
/// delays writes until there is space.
public final class DiskStorage: NodeStorage {
    private struct Listener: Sendable {
        var notify: (@Sendable (NodeStorageEvent) -> Void)?
    }

    private let log: DiskLog
    private let listener = Locked(Listener())
    /// The most recently opened snapshot reader. It is cached so that the file is not reopened for each chunk.
    private let reader = Locked<SnapshotReader?>(nil)
    public let recovered: PersistentState

    init(log: DiskLog, recovered: PersistentState) {
        self.log = log
        var recovered = recovered
        // A node's term must not be lower than the term of its snapshot, or its peers reject its vote requests as
        // invalid. A cluster that was created from existing data starts in term 0 with a snapshot of term 1, so raise
        // its term here.
        if let snapshot = recovered.snapshot, snapshot.term > recovered.hardState.term {
            recovered.hardState = HardState(term: snapshot.term, commitIndex: recovered.hardState.commitIndex)
        }
        self.recovered = recovered
    }

    /// Opens the directory, creating it if necessary. Blocks until the stored state has been read.
    ///
    /// - Throws: `NodeError`: `.failed` if another process has the directory open or the disk fails; `.corrupt`, with
    ///   the file and offset; `.noSpace`.
    public static func open(folder: String, options: RaftLogOptions = RaftLogOptions()) throws -> DiskStorage {
        do throws(RaftLogError) {
            let (log, found) = try DiskLog.open(folder: folder, options: options)
            return DiskStorage(log: log, recovered: found.state)
        } catch {
            throw NodeError(error)
        }
    }

    public func start(_ events: @escaping @Sendable (NodeStorageEvent) -> Void) {
        listener.withLock { $0.notify = events }
        log.onRoomChange { events(.writable($0)) }
        if !log.hasRoom { events(.writable(false)) }
    }

    public func append(_ write: Write) {
        let sequence = write.sequence
        let events = listener.withLock { $0.notify }
        do throws(RaftLogError) {
            try log.append(write) { result in
                switch result {
                case .success: events?(.persisted(through: sequence))
                case .failure(let error): if error.code != .closed { events?(.failed(NodeError(error))) }
                }
            }
        } catch {
            // The log rejected the write, for example because its queue is full. Report a fatal error instead of
            // retrying: Raft limits its writes in flight, so the queue should never fill up.
            if error.code != .closed { events?(.failed(NodeError(error))) }
        }
    }

    public func beginSnapshot(_ metadata: SnapshotMetadata) throws -> any NodeSnapshotWriter {
        do throws(RaftLogError) {
            return Writer(writer: try log.writeSnapshot(metadata), log: log)
        } catch {
            throw NodeError(error)
        }
    }

    public func readSnapshot(
        _ metadata: SnapshotMetadata, at offset: UInt64, maximumBytes: Int
    ) throws -> (bytes: Bytes, isLast: Bool) {
        do throws(RaftLogError) {
            let reader = try reader(metadata)
            let bytes = try reader.read(at: offset, maximumBytes: maximumBytes)
            return (bytes, offset + UInt64(bytes.count) >= reader.byteCount)
        } catch {
            throw NodeError(error)
        }
    }

    private func reader(_ metadata: SnapshotMetadata) throws(RaftLogError) -> SnapshotReader {
        if let known = reader.withLock({ $0 }), known.metadata == metadata { return known }
        let opened = try log.readSnapshot(metadata)
        reader.withLock { $0 = opened }
        return opened
    }

    public func keep(_ snapshots: [SnapshotMetadata]) {
        let log = log
        reader.withLock { reader in
            if let known = reader?.metadata, !snapshots.contains(known) { reader = nil }
        }
        // Errors are ignored, because the removal of old snapshot files is retried after the next snapshot.
        BackgroundWork.run { try? log.removeSnapshots(keeping: snapshots) }
    }

    public func close() async {
        listener.withLock { $0.notify = nil }
        await log.close()
    }

    private struct Writer: NodeSnapshotWriter {
        var writer: SnapshotWriter?
        let log: DiskLog

        mutating func write(_ bytes: [UInt8]) throws {
            do throws(RaftLogError) {
                try writer?.append(Bytes(bytes))
            } catch {
                throw NodeError(error)
            }
        }

        mutating func finish() throws {
            guard let writer else { return }
            do throws(RaftLogError) {
                try writer.finish()
            } catch {
                throw NodeError(error)
            }
            log.compact(through: writer.metadata.index)
        }

        mutating func cancel() { writer = nil }
    }
}

extension NodeError {
    init(_ error: RaftLogError) {
        switch error.code {
        case .corrupt: self.init(.corrupt, error.message, cause: error.cause)
        case .full: self.init(.noSpace, error.message, retry: .after(.seconds(1)), cause: error.cause)
        case .closed: self.init(.stopped, error.message, cause: error.cause)
        default: self.init(.failed, error.message, cause: error.cause)
        }
    }
}
