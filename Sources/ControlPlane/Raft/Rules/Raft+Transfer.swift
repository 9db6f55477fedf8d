// Leadership transfer (Ongaro's Raft dissertation, section 3.10).
extension Raft {
    /// Transfers leadership to `target`. Proposals are rejected until `target` takes over or `electionTicks` pass.
    ///
    /// - Throws: `notLeader` on a non-leader; `invalid` if `target` is this node or is not in `configuration.voters`.
    package mutating func transferLeadership(to target: NodeID) throws(RaftError) {
        guard role == .leader else {
            throw RaftError(.notLeader, "only the leader can transfer leadership", leader: leader)
        }
        guard target != id, configuration.voters.contains(target), let position = peerPosition(of: target) else {
            throw RaftError(.invalid, "node \(target) cannot become leader: it is not another voter", leader: id)
        }
        guard transferTarget != target else { return }
        transferTarget = target
        transferElapsed = 0
        resend(position)
        finishTransferIfReady()
    }

    /// Asks the target of a leadership transfer to campaign, once it has the whole log and so can win the election.
    mutating func finishTransferIfReady() {
        guard let transferTarget, let position = peerPosition(of: transferTarget),
            peers[position].matchIndex == log.lastIndex
        else { return }
        reads.isLeaseForfeited = true
        send(.timeoutNow, to: transferTarget)
    }

    mutating func tickTransfer() {
        guard transferTarget != nil else { return }
        transferElapsed += 1
        if transferElapsed >= options.electionTicks { transferTarget = nil }
    }

    /// The best node to take over leadership: the recently active voter, other than this node, with the most entries.
    var successor: NodeID? {
        peers.filter { $0.id != id && configuration.voters.contains($0.id) && $0.isRecentlyActive }
            .max { ($0.matchIndex, $1.id) < ($1.matchIndex, $0.id) }?.id
    }

    mutating func handOver() {
        guard role == .leader, transferTarget == nil, let successor else { return }
        // This cannot throw, because the guard ensures that this node is the leader and `successor` is another voter.
        try? transferLeadership(to: successor)
    }
}
