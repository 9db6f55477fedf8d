import DequeModule

// Durability (Raft paper, figure 2: "updated on stable storage before responding to RPCs").
extension Raft {
    /// An outgoing message that is held back until the disk write numbered `sequence` has stored the term and vote.
    struct HeldMessage: Sendable {
        let sequence: UInt64
        let message: Message
    }

    /// The capacity of `heldMessages`. Further messages are dropped, which is safe because Raft tolerates message loss.
    static let maximumHeldMessages = 1_024

    var isVoteDurable: Bool { !isVoteUnwritten && writes.persistedSequence >= voteSequence }

    var isDiskStalled: Bool {
        guard let oldest = writes.oldestTick else { return false }
        return ticks - oldest >= UInt64(options.stalledDiskTicks)
    }

    /// Sends a message. If the current term and vote are not on disk yet, the message is held back until they are,
    /// so that a crash cannot make this node forget a term or vote that it has already announced.
    mutating func send(_ body: Message.Body, to receiver: NodeID, in messageTerm: Term? = nil) {
        let message = Message(from: id, to: receiver, term: messageTerm ?? term, body: body)
        if isVoteDurable {
            messages.append(message)
        } else if heldMessages.count < Self.maximumHeldMessages {
            let sequence = isVoteUnwritten ? writes.nextSequence : voteSequence
            heldMessages.append(HeldMessage(sequence: sequence, message: message))
        }
    }

    /// Reports that all writes through `sequence` are on disk. The messages and other work that waited for these writes
    /// are released, and the next call of `takeReady()` returns them.
    package mutating func persisted(through sequence: UInt64) {
        guard sequence > writes.persistedSequence, sequence < writes.nextSequence else { return }
        let wasVoteDurable = isVoteDurable
        for chunk in writes.persisted(through: sequence) { chunkPersisted(chunk) }
        while let first = heldMessages.first, first.sequence <= sequence {
            messages.append(first.message)
            heldMessages.removeFirst()
        }
        if !wasVoteDurable, isVoteDurable { votePersisted() }
        hasPersisted = true
        ownEntriesPersisted()
    }

    /// Notifies Raft that the disk has become full or has room again. On a full disk, a leader rejects proposals and
    /// transfers leadership, a follower accepts no entries, and the node does not campaign. Reads continue.
    package mutating func storageBecame(writable: Bool) {
        guard isWritable != writable else { return }
        isWritable = writable
        if writable { configurationMayBeCommitted() } else { handOver() }
    }

    /// The highest commit index that is safe to write to disk. Beyond `writes.durableIndex`, the disk may still hold
    /// stale entries that the leader's entries have yet to overwrite. If the stored commit index covered the stale
    /// entries, this node would treat them as committed after a crash.
    private var durableCommit: LogIndex { min(commitIndex, writes.durableIndex) }

    var isWriteDue: Bool {
        isVoteUnwritten || unwrittenChunk != nil || writes.issuedIndex < log.lastIndex
            || isCommitWriteDue && writtenCommit < durableCommit
    }

    mutating func nextWrite() -> Write? {
        guard isWriteDue else { return nil }
        let chunk = unwrittenChunk
        unwrittenChunk = nil
        let first = writes.issuedIndex.next
        // The last chunk of a snapshot replaces the whole log on disk. A write with that chunk therefore includes no
        // entries, and leaves them for the next write.
        let last = chunk?.isLast == true ? writes.issuedIndex : log.lastIndex
        let entries = first <= last ? log.slice(from: first, through: last) : []
        let sequence = writes.issue(through: last, chunk: chunk, tick: ticks)
        return Write(
            sequence: sequence, hardState: nextHardState(sequence), entries: entries, chunk: chunk,
            mustSync: voteSequence == sequence || !entries.isEmpty || chunk != nil)
    }

    /// Returns the hard state (term, vote and commit index) for the write numbered `sequence`. Returns nil if that
    /// state has not changed since the previous write.
    private mutating func nextHardState(_ sequence: UInt64) -> HardState? {
        guard isVoteUnwritten || writtenCommit < durableCommit else { return nil }
        if isVoteUnwritten { voteSequence = sequence }
        isVoteUnwritten = false
        // Limit writes that only update the commit index to one per tick. The next tick sets `isCommitWriteDue` again.
        isCommitWriteDue = false
        writtenCommit = max(writtenCommit, durableCommit)
        return HardState(term: term, votedFor: votedFor, commitIndex: writtenCommit)
    }
}
