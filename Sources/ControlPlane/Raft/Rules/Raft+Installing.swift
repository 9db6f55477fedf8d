import ApusPrimitives

// Receiving and installing a snapshot on a follower (Raft paper, section 7, figure 13).
extension Raft {
    mutating func handleChunk(_ chunk: SnapshotChunk, from sender: NodeID) {
        let index = chunk.snapshot.index
        // The snapshot is not needed if this node has already committed the snapshot's last entry, or has that entry in
        // its log. Keep the log and just acknowledge (figure 13, step 6).
        if index <= commitIndex || log.term(at: index) == chunk.snapshot.term {
            commit(through: index)
            matchedIndex = max(matchedIndex, commitIndex)
            isResponseOwed = true
            return
        }
        guard isWritable, unwrittenChunk == nil else { return }
        if incoming?.isOf(chunk) != true {
            // This chunk belongs to a new snapshot. Unless it is the first chunk, ask the leader to send from offset 0.
            guard chunk.offset == 0 else { return send(.snapshotProgress(index: index, nextOffset: 0), to: sender) }
            incoming = IncomingSnapshot(of: chunk)
        }
        incoming?.isResponseOwed = true
        guard chunk.offset == incoming?.received else { return }
        incoming?.received += UInt64(chunk.bytes.count)
        unwrittenChunk = chunk
        if chunk.isLast { install(chunk.snapshot) }
    }

    /// Replaces the whole log with an empty one that follows the snapshot. No old entry is sent, written or applied
    /// after this call. The state machine is restored later, once the snapshot's last chunk is on disk.
    private mutating func install(_ metadata: SnapshotMetadata) {
        writes.truncated(from: commitIndex.next)
        writes.replaced(through: metadata.index)
        log = RaftLog(after: metadata)
        commitIndex = metadata.index
        matchedIndex = max(matchedIndex, metadata.index)
        isResponseOwed = true
        incoming = nil
    }

    mutating func chunkPersisted(_ chunk: SnapshotChunk) {
        if chunk.isLast {
            snapshot = chunk.snapshot
            pendingRestore = chunk.snapshot
        } else if let known = incoming, known.isOf(chunk) {
            incoming?.durable = max(known.durable, chunk.offset + UInt64(chunk.bytes.count))
        }
    }

    var isProgressDue: Bool {
        guard role == .follower, leader != nil, let incoming else { return false }
        return incoming.isResponseOwed && incoming.durable == incoming.received
    }

    /// Tells the leader which offset of the snapshot to send next, once all chunks received so far are on disk.
    mutating func acknowledgeChunk() {
        guard isProgressDue, let leader, let known = incoming else { return }
        incoming?.isResponseOwed = false
        send(.snapshotProgress(index: known.metadata.index, nextOffset: known.durable), to: leader)
    }
}
