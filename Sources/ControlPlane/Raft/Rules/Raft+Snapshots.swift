package import ApusPrimitives

// Compacting the log after a local snapshot, and sending snapshots to followers (Raft paper, section 7).
extension Raft {
    /// Returns the metadata for a snapshot at `index`, or nil if that entry is unapplied or no longer in the log.
    package func snapshotMetadata(at index: LogIndex) -> SnapshotMetadata? {
        guard index > .zero, index <= appliedIndex, let term = log.term(at: index) else { return nil }
        return SnapshotMetadata(index: index, term: term, configuration: log.configuration(at: index))
    }

    /// Reports that a local snapshot is on disk, and drops the log entries that it covers.
    ///
    /// Unless the log exceeds half of `maximumLogBytes`, some of those entries are kept for slow followers:
    /// - the last `trailingEntries`;
    /// - those that a follower will need next, if it is still receiving an older snapshot.
    package mutating func snapshotTaken(_ taken: SnapshotMetadata) {
        guard taken.index > snapshot?.index ?? .zero, taken.index <= appliedIndex,
            taken.index < log.compactedIndex || log.term(at: taken.index) == taken.term
        else { return }
        snapshot = taken
        if log.bytes > options.maximumLogBytes / 2 { return log.compact(through: taken.index) }
        let trailing = UInt64(options.trailingEntries)
        var cut = LogIndex(taken.index.rawValue > trailing ? taken.index.rawValue - trailing : 0)
        for peer in peers {
            if let transfer = peer.transfer { cut = min(cut, transfer.snapshot.index) }
        }
        log.compact(through: cut)
    }

    /// Drops old applied entries from memory. They stay on disk until a snapshot replaces them.
    mutating func trimLog() {
        guard log.bytes / 2 > options.trailingBytes else { return }
        var last = min(appliedIndex, log.trimIndex(before: options.trailingBytes))
        if role == .leader { for peer in peers { last = min(last, peer.matchIndex) } }
        log.compact(through: last)
    }

    /// The snapshots whose files must be kept: the newest, and those being sent to followers.
    package var snapshotsInUse: [SnapshotMetadata] {
        var files = snapshot.map { $0.index > .zero ? [$0] : [] } ?? []
        for peer in peers {
            if let transfer = peer.transfer, !files.contains(transfer.snapshot) { files.append(transfer.snapshot) }
        }
        return files
    }

    mutating func startSnapshot(to position: Int) {
        guard let snapshot, snapshot.index >= log.compactedIndex, snapshot.index > .zero else {
            needsSnapshot = appliedIndex > snapshot?.index ?? .zero
            return
        }
        peers[position].send(SnapshotTransfer(snapshot: snapshot))
        requestChunk(for: position)
    }

    private mutating func requestChunk(for position: Int) {
        guard var transfer = peers[position].transfer else { return }
        transfer.stage = .reading
        transfer.ticks = 0
        peers[position].state = .snapshot(transfer)
        chunkRequests.append(
            Ready.ChunkRequest(
                to: peers[position].id, snapshot: transfer.snapshot, offset: transfer.offset,
                maximumBytes: options.snapshotChunkBytes))
    }

    /// Sends the follower the snapshot chunk that was read for `request`. `isLast` is true at the end of the file.
    package mutating func chunkRead(_ request: Ready.ChunkRequest, bytes: Bytes, isLast: Bool) {
        guard let position = peerPosition(asking: request), var transfer = peers[position].transfer,
            isLast || !bytes.isEmpty
        else { return }
        transfer.stage = .sent
        transfer.ticks = 0
        peers[position].state = .snapshot(transfer)
        let chunk = SnapshotChunk(
            snapshot: transfer.snapshot, source: id, offset: transfer.offset, bytes: bytes, isLast: isLast)
        send(.snapshot(chunk), to: request.to)
    }

    /// Reports that the requested snapshot file is missing, corrupt or too short. This aborts the transfer.
    package mutating func chunkUnavailable(_ request: Ready.ChunkRequest) {
        guard let position = peerPosition(asking: request) else { return }
        peers[position].probe(from: .zero)
        // An immediate probe would start the transfer again, and retry the unreadable file in a loop. Pretend that the
        // probe was already sent, so that the leader waits until the follower next responds.
        peers[position].isProbeSent = true
    }

    /// Returns the index in `peers` of the follower that `request` is for, or nil if that chunk is no longer needed.
    private func peerPosition(asking request: Ready.ChunkRequest) -> Int? {
        guard role == .leader, let position = peerPosition(of: request.to), let transfer = peers[position].transfer,
            case .reading = transfer.stage, transfer.snapshot == request.snapshot, transfer.offset == request.offset
        else { return nil }
        return position
    }

    /// Continues a snapshot transfer at `nextOffset`, which the follower reported. The offset can skip ahead or go
    /// back, for example when the follower has restarted.
    mutating func snapshotProgressed(at follower: NodeID, index: LogIndex, nextOffset: UInt64) {
        guard role == .leader, let position = peerPosition(of: follower) else { return }
        peers[position].isRecentlyActive = true
        guard var transfer = peers[position].transfer, transfer.snapshot.index == index, transfer.offset != nextOffset
        else { return }
        transfer.offset = nextOffset
        peers[position].state = .snapshot(transfer)
        requestChunk(for: position)
    }

    /// Advances the timer of each snapshot transfer, and resends the current chunk after `electionTicks` ticks.
    mutating func tickSnapshotTransfers() {
        for position in peers.indices {
            guard var transfer = peers[position].transfer else { continue }
            transfer.ticks += 1
            peers[position].state = .snapshot(transfer)
            if transfer.ticks >= options.electionTicks { requestChunk(for: position) }
        }
    }
}
