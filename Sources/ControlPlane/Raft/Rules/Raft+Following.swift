// Log replication on a follower (Raft paper, section 5.3).
extension Raft {
    /// Accepts `sender` as the leader of this term, and resets the election timer. Returns false if another node leads.
    mutating func acceptLeader(from sender: NodeID) -> Bool {
        guard role != .leader, leader == nil || leader == sender else { return false }
        if role != .follower || leader == nil { becomeFollower(in: term, leader: sender) }
        electionElapsed = 0
        ticksSinceLeader = 0
        return true
    }

    /// Handles an AppendEntries request from the leader (Raft paper, figure 2).
    mutating func handleAppend(
        from sender: NodeID, previousIndex: LogIndex, previousTerm: Term, entries: [Entry], leaderCommit: LogIndex
    ) {
        let last = previousIndex + entries.count
        // Committed entries match on every node, so `previousTerm` needs no check below `commitIndex`.
        if previousIndex >= commitIndex {
            guard log.term(at: previousIndex) == previousTerm else {
                return reject(previousIndex, previousTerm, to: sender)
            }
        }
        let conflict = firstUnknown(of: entries)
        if let conflict {
            guard hasRoom else { return }
            if entries[conflict].index <= log.lastIndex { truncate(from: entries[conflict].index) }
            log.append(conflict == 0 ? entries : Array(entries[conflict...]))
        }
        matchedIndex = max(matchedIndex, last, min(commitIndex, log.lastIndex))
        isResponseOwed = true
        commit(through: min(leaderCommit, last))
    }

    /// Returns the array index of the first uncommitted entry that the local log lacks or holds with another term.
    private func firstUnknown(of entries: [Entry]) -> Int? {
        guard let first = entries.first, let last = entries.last, last.index > commitIndex else { return nil }
        if first.index > log.lastIndex { return 0 }
        var place = max(0, commitIndex.next - first.index)
        while place < entries.count {
            if log.term(at: entries[place].index) != entries[place].term { return place }
            place += 1
        }
        return nil
    }

    /// Whether this follower can accept more entries. If not, it ignores appends, and the leader retries them.
    private var hasRoom: Bool {
        // A follower whose log is full accepts nothing until compaction frees space. But compaction removes only
        // committed entries. If there are none to remove, the follower must accept more, or it would be stuck.
        isWritable && (log.bytes < options.maximumLogBytes || commitIndex == log.compactedIndex)
    }

    private mutating func truncate(from index: LogIndex) {
        log.truncate(from: index)
        writes.truncated(from: index)
    }

    private mutating func reject(_ previousIndex: LogIndex, _ previousTerm: Term, to sender: NodeID) {
        let hint = max(commitIndex, log.lastPossibleMatch(upTo: previousIndex, notAfter: previousTerm))
        send(
            .appendRejected(
                rejectedIndex: previousIndex, hintIndex: hint, hintTerm: log.term(at: hint) ?? .zero), to: sender)
    }

    mutating func commit(through index: LogIndex) {
        commitIndex = max(commitIndex, min(index, log.lastIndex))
    }

    /// Tells the leader up to which index the log is on this node's disk. One message can acknowledge several appends.
    /// Entries that are still being written are acknowledged later.
    mutating func acknowledge() {
        guard let leader else { return }
        let durable = min(matchedIndex, writes.durableIndex)
        guard isAcknowledgementDue else { return }
        hasPersisted = false
        if durable == matchedIndex { isResponseOwed = false }
        acknowledgedIndex = max(acknowledgedIndex, durable)
        send(.appendAccepted(lastIndex: durable), to: leader)
    }

    var isAcknowledgementDue: Bool {
        guard role == .follower, leader != nil, isVoteDurable else { return false }
        let durable = min(matchedIndex, writes.durableIndex)
        return hasPersisted && durable > acknowledgedIndex || isResponseOwed && durable == matchedIndex
    }
}
