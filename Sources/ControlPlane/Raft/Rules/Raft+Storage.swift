import DequeModule

// Durability (Raft, figure 2: "updated on stable storage before responding to RPCs").
extension Raft {
    /// A message that waits until the write `sequence` has made the term and vote durable.
    struct HeldMessage: Sendable {
        let sequence: UInt64
        let message: Message
    }

    /// The limit of `heldMessages`. Further messages are dropped, which is safe because any message may be lost.
    static let maximumHeldMessages = 1_024

    var isVoteDurable: Bool { !isVoteUnwritten && writes.persistedSequence >= voteSequence }

    var isDiskStalled: Bool {
        guard let oldest = writes.oldestTick else { return false }
        return ticks - oldest >= UInt64(options.stalledDiskTicks)
    }

    /// Sends a message, but holds it until the term and vote are durable, so that a restart cannot contradict it.
    mutating func send(_ body: Message.Body, to receiver: NodeID, in messageTerm: Term? = nil) {
        let message = Message(from: id, to: receiver, term: messageTerm ?? term, body: body)
        if isVoteDurable {
            messages.append(message)
        } else if heldMessages.count < Self.maximumHeldMessages {
            let sequence = isVoteUnwritten ? writes.nextSequence : voteSequence
            heldMessages.append(HeldMessage(sequence: sequence, message: message))
        }
    }

    /// Reports that all writes through `sequence` are on disk. The next `Ready` has the work that waited for them.
    public mutating func persisted(through sequence: UInt64) {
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

    /// Reports whether the disk has room. On a full disk, a leader rejects proposals and transfers leadership, a
    /// follower accepts no entries, and the node does not campaign. Reads continue.
    public mutating func storageBecame(writable: Bool) {
        guard isWritable != writable else { return }
        isWritable = writable
        if writable { configurationMayBeCommitted() } else { handOver() }
    }

    // MARK: Writing

    /// The commit index that is safe to store. If it ran ahead of the durable log, a crash could leave stale entries
    /// marked as committed.
    private var durableCommit: LogIndex { min(commitIndex, writes.durableIndex) }

    var isWriteDue: Bool {
        isVoteUnwritten || unwrittenChunk != nil || writes.issuedIndex < log.lastIndex
            || isCommitWriteDue && writtenCommit < durableCommit
    }

    mutating func nextWrite() -> Write? {
        guard isWriteDue else { return nil }
        let chunk = unwrittenChunk
        unwrittenChunk = nil
        // Entries do not share a write with the end of a snapshot, which replaces the log.
        let first = writes.issuedIndex.next
        let last = chunk?.isLast == true ? writes.issuedIndex : log.lastIndex
        let entries = first <= last ? log.slice(from: first, through: last) : []
        let sequence = writes.issue(through: last, chunk: chunk, tick: ticks)
        return Write(
            sequence: sequence, hardState: nextHardState(sequence), entries: entries, chunk: chunk,
            mustSync: voteSequence == sequence || !entries.isEmpty || chunk != nil)
    }

    /// The commit index alone triggers at most one write for each tick, because it only speeds up a restart.
    private mutating func nextHardState(_ sequence: UInt64) -> HardState? {
        guard isVoteUnwritten || writtenCommit < durableCommit else { return nil }
        if isVoteUnwritten { voteSequence = sequence }
        isVoteUnwritten = false
        isCommitWriteDue = false
        writtenCommit = max(writtenCommit, durableCommit)
        return HardState(term: term, votedFor: votedFor, commitIndex: writtenCommit)
    }
}
