import ApusPrimitives
import ApusRaft
import Logging

// A snapshot holds the table that deduplicates proposals, the members' addresses and the state machine. Snapshots are
// read and written on a background thread. The writer uses a copy of these values, so the node can keep running.
extension Driver {
    func takeSnapshotIfDue() {
        // Large snapshots are expensive to write, so take them less often. The next snapshot is due when the log has
        // grown by a quarter of the last snapshot's size (`snapshotBytes`), subject to a minimum and a maximum.
        let due = max(settings.snapshotAfterBytes, min(snapshotBytes / 4, Self.maximumBytesBetweenSnapshots))
        guard bytesSinceSnapshot >= due, !isTakingSnapshot, restoring == nil else { return }
        takeSnapshot { _ in }
    }

    /// After a large snapshot, the node lets more log accumulate before it takes the next snapshot. This constant caps
    /// that amount of log, in bytes, so that a restart does not have to replay a long log.
    private static let maximumBytesBetweenSnapshots = 256 << 20
    private static let ticksAfterFailedSnapshot: UInt64 = 100

    /// Takes a snapshot for a follower that is too far behind to use the log, unless an attempt failed recently.
    func takeNeededSnapshot() {
        guard now >= nextNeededSnapshot else { return }
        takeSnapshot { _ in }
    }

    func takeSnapshot(_ done: @escaping @Sendable (NodeError?) -> Void) {
        guard !isTakingSnapshot, restoring == nil, let metadata = raft.snapshotMetadata(at: appliedIndex) else {
            return done(NodeError(.changeUnderWay, "another snapshot is in progress", retry: .after(.seconds(1))))
        }
        isTakingSnapshot = true
        bytesSinceSnapshot = 0
        let image = NodeImage(book: memberTable, sessions: sessions)
        let machine = machine.frozen()
        let storage = storage
        inBackground {
            var writer = try storage.beginSnapshot(metadata)
            do {
                let sink = Sink(writer)
                var size = 0
                var output = SnapshotOutput { bytes in
                    size += bytes.count
                    try sink.writer.write(bytes)
                }
                try image.write(to: &output)
                try machine(&output)
                try output.finish()
                writer = sink.writer
                try writer.finish()
                return size
            } catch {
                writer.cancel()
                throw error
            }
        } then: { driver, result in
            driver.isTakingSnapshot = false
            switch result {
            case .success(let size):
                driver.snapshotBytes = size
                driver.raft.snapshotTaken(metadata)
                driver.storage.keep(driver.raft.snapshotsInUse)
                driver.metrics.snapshotTaken()
                done(nil)
                // Enough entries for another snapshot may have been applied while this one was written. Check now,
                // because the next check happens only when a new entry is applied.
                driver.takeSnapshotIfDue()
            case .failure(let error):
                driver.nextNeededSnapshot = driver.now + Self.ticksAfterFailedSnapshot
                driver.logger.error(
                    "cannot take a snapshot",
                    metadata: ["node": "\(driver.id)", "error": "\(ErrorText.describe(error))"])
                done(NodeError(.failed, "cannot take a snapshot", retry: .after(.seconds(10)), cause: error))
            }
        }
    }

    private final class Sink {
        var writer: any NodeSnapshotWriter
        init(_ writer: any NodeSnapshotWriter) { self.writer = writer }
    }

    func readChunk(_ request: Ready.ChunkRequest) {
        let storage = storage
        inBackground {
            try storage.readSnapshot(request.snapshot, at: request.offset, maximumBytes: request.maximumBytes)
        } then: { driver, result in
            switch result {
            case .success(let (bytes, isLast)): driver.raft.chunkRead(request, bytes: bytes, isLast: isLast)
            case .failure(let error):
                driver.logger.warning(
                    "cannot read a snapshot",
                    metadata: ["node": "\(driver.id)", "error": "\(ErrorText.describe(error))"])
                driver.raft.chunkUnavailable(request)
            }
        }
    }

    /// Reads the snapshot in the background, and then replaces all applied state with its contents.
    func restore(_ snapshot: SnapshotMetadata) {
        restoring = snapshot
        committed.removeAll()
        let read = NodeImage.reader(storage, snapshot, machine.restorer())
        inBackground(read) { driver, result in
            // Discard the result if the restore of a newer snapshot began while this one was being read.
            guard driver.restoring == snapshot else { return }
            switch result {
            case .success(let (image, machine)): driver.restored(snapshot, image, machine)
            case .failure(let error):
                driver.fail(
                    error as? NodeError
                        ?? NodeError(.corrupt, "cannot read the snapshot of index \(snapshot.index)", cause: error))
            }
        }
    }

    private func restored(_ snapshot: SnapshotMetadata, _ image: NodeImage, _ restored: any StateMachine) {
        restoring = nil
        machine.install(restored)
        sessions = image.sessions
        memberTable = image.memberTable
        known.learn(image.memberTable)
        appliedMembers = snapshot.configuration.members
        if memberTable.removed.contains(id) { wasRemoved("it was removed from its cluster") }
        for peer in memberTable.removed where peer != id { targetWasRemoved(peer) }
        appliedIndex = snapshot.index
        bytesSinceSnapshot = 0
        storage.keep(raft.snapshotsInUse)
        updatePeers()
        raft.applied(through: snapshot.index)
        metrics.snapshotRestored()
        machine.restored(at: snapshot.index)
        failProposalsInSnapshot()
        serveReads()
        apply()
    }

    /// Fails this node's outstanding proposals that a restored snapshot already includes. A proposal gets its result
    /// when this node applies its log entry. The snapshot replaces those entries, so the results are lost.
    private func failProposalsInSnapshot() {
        guard case .open(let id) = session else { return }
        guard sessions.contains(id) else {
            // The snapshot no longer has this node's session, so it is unknown which of its proposals were applied.
            // Fail them all, because a retry could apply one twice.
            let error = NodeError(
                .timeout, "this node fell too far behind to learn the command's outcome", mayHaveHappened: true)
            for waiter in outstanding.removeAll() { finish(waiter) { $0.fail(error) } }
            return sessionLost()
        }
        for sequence in outstanding.firstSequence..<outstanding.nextSequence where sessions.has(id, applied: sequence) {
            if let waiter = outstanding.remove(sequence) { finish(waiter) { $0.fail(answerLost()) } }
        }
    }
}

/// The node's own state (members and sessions). In a snapshot, it precedes the application's state machine.
struct NodeImage: Sendable {
    let memberTable: MemberTable
    let sessions: Sessions

    private static let version: UInt64 = 1

    init(book: MemberTable = MemberTable(), sessions: Sessions = Sessions()) {
        self.memberTable = book
        self.sessions = sessions
    }

    func write(to output: inout SnapshotOutput) throws {
        try output.write(Self.version)
        try output.write(memberTable.encoded())
        try sessions.write(to: &output)
    }

    init(from input: inout SnapshotInput) throws {
        let version = try input.readNumber()
        guard version == Self.version, let table = MemberTable(decoding: try input.readBytes()) else {
            throw NodeError(.corrupt, "unknown snapshot version \(version)")
        }
        self.memberTable = table
        sessions = try Sessions(from: &input)
    }

    /// Returns a closure that reads a whole snapshot, to be run off the event loop.
    static func reader(
        _ storage: any NodeStorage, _ metadata: SnapshotMetadata,
        _ restore: @escaping @Sendable (inout SnapshotInput) throws -> any StateMachine
    ) -> @Sendable () throws -> (image: NodeImage, machine: any StateMachine) {
        {
            var offset: UInt64 = 0
            var isLast = false
            var input = SnapshotInput {
                if isLast { return nil }
                let chunk = try storage.readSnapshot(metadata, at: offset, maximumBytes: 256 << 10)
                offset += UInt64(chunk.bytes.count)
                isLast = chunk.isLast
                return chunk.bytes.array
            }
            let image = try NodeImage(from: &input)
            let machine = try restore(&input)
            guard try input.isAtEnd() else {
                throw NodeError(.corrupt, "the snapshot of index \(metadata.index) has extra bytes at its end")
            }
            return (image, machine)
        }
    }
}
