extension Raft {
    /// Whether `takeReady()` has any work to return.
    package var hasReady: Bool {
        !messages.isEmpty || isWriteDue || isReplicationDue || areReadsWaitingForRound || isAcknowledgementDue
            || isProgressDue || !readyReads.isEmpty || !rejectedReads.isEmpty || !reads.unsent.isEmpty
            || !chunkRequests.isEmpty || needsSnapshot || pendingRestore != nil || isCommittedDue
            || lastStanding != standing
    }

    /// Returns the pending work, or nil if there is none. Prefer this method to checking `hasReady` and then calling
    /// `takeReady()`, because reading `hasReady` from outside `Raft` can make Swift copy the whole `Raft` value.
    package mutating func nextReady() -> Ready? {
        hasReady ? takeReady() : nil
    }

    /// Returns the pending work. Each item is returned only once.
    package mutating func takeReady() -> Ready {
        startReadRound()
        replicate()
        forwardReads()
        acknowledge()
        acknowledgeChunk()
        var ready = Ready()
        ready.write = nextWrite()
        ready.restore = takeRestore()
        ready.committed = takeCommitted()
        swap(&ready.messages, &messages)
        swap(&ready.reads, &readyReads)
        swap(&ready.refusedReads, &rejectedReads)
        swap(&ready.chunkRequests, &chunkRequests)
        swap(&ready.needsSnapshot, &needsSnapshot)
        if lastStanding != standing {
            lastStanding = standing
            ready.standing = standing
        }
        return ready
    }

    /// Reports that the state machine has applied all entries through `index`.
    package mutating func applied(through index: LogIndex) {
        guard index <= handedIndex else { return }
        appliedIndex = max(appliedIndex, index)
        trimLog()
    }

    private mutating func takeRestore() -> SnapshotMetadata? {
        guard let restore = pendingRestore else { return nil }
        pendingRestore = nil
        // Restoring the snapshot covers all entries through `restore.index`, so do not hand them out to be applied.
        handedIndex = max(handedIndex, restore.index)
        return restore
    }

    /// The last index that may be applied: committed, and also on this node's disk, so that it survives a crash.
    private var committable: LogIndex { min(commitIndex, writes.durableIndex) }

    private var isCommittedDue: Bool {
        guard handedIndex < committable, handedIndex >= log.compactedIndex, pendingRestore == nil else { return false }
        return unappliedBytes < options.maximumUnappliedBytes
    }

    private var unappliedBytes: Int { log.bytes(after: appliedIndex, through: handedIndex) }

    private mutating func takeCommitted() -> [Entry] {
        guard isCommittedDue else { return [] }
        let first = handedIndex.next
        let room = options.maximumUnappliedBytes - unappliedBytes
        let last = log.last(from: first, through: committable, upTo: room)
        handedIndex = last
        return log.copy(from: first, through: last)
    }
}
