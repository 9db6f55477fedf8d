import ApusPrimitives

// Membership (Raft paper, section 6; Ongaro's dissertation, chapter 4).
extension Raft {
    /// Proposes a membership change. The new configuration takes effect as soon as it is in the log.
    ///
    /// Changing several voters takes two log entries: a joint configuration (old and new voters together), then the
    /// final configuration, which the leader appends automatically by default. A change is complete once its last entry
    /// is applied.
    ///
    /// - Throws: `notLeader`; `transferring`; `storage`; `busy`; `changeUnderWay`; `invalid` if no voter would remain,
    ///   or there is no joint configuration to leave.
    package mutating func propose(_ change: ConfigurationChange) throws(RaftError) -> (term: Term, index: LogIndex) {
        guard role == .leader else {
            throw RaftError(.notLeader, "only the leader can change members", leader: leader)
        }
        try checkRoom(for: change.context.count)
        let isLeave = change.steps.isEmpty
        // Only one membership change may be in progress (Raft paper, section 6). The previous change must be committed,
        // and the only change allowed in a joint configuration is to leave it. A new leader must also first commit an
        // entry of its own term. Otherwise this change and an earlier leader's uncommitted change could form disjoint
        // majorities, which could commit conflicting entries (Ongaro's 2015 correction to dissertation section 4.1).
        guard hasCommittedInTerm, log.configurationIndex <= commitIndex, isLeave || !configuration.isJoint else {
            throw RaftError(
                .changeUnderWay, "the change at index \(log.configurationIndex) is still in progress", leader: id)
        }
        guard !isLeave || configuration.isJoint else {
            throw RaftError(.invalid, "the configuration is not joint", leader: id)
        }
        let next = isLeave ? configuration.leavingJoint : try configuration.applying(change)
        appendConfiguration(.configuration(next, context: change.context))
        return (term, log.lastIndex)
    }

    private mutating func appendConfiguration(_ payload: Entry.Payload) {
        appendAsLeader([payload])
        rebuildPeers()
    }

    /// Rebuilds `peers` from the current configuration. Existing members keep their replication progress.
    mutating func rebuildPeers() {
        let configuration = configuration
        peers = configuration.members.map { member in
            var peer =
                peerPosition(of: member).map { peers[$0] } ?? Progress(id: member, nextIndex: log.lastIndex.next)
            peer.isVoter = configuration.voters.contains(member)
            peer.isOutgoingVoter = configuration.outgoingVoters.contains(member)
            return peer
        }
        if let target = transferTarget, !configuration.voters.contains(target) { transferTarget = nil }
        isReplicationDue = true
        ownEntriesPersisted()
        // With fewer voters, the existing acknowledgements may already form a majority.
        advanceCommit()
        releaseConfirmedReads()
    }

    /// Acts on the latest configuration once it is committed: the leader moves from a joint configuration to the
    /// final one, or steps down if it is no longer a voter.
    mutating func configurationMayBeCommitted() {
        guard hasCommittedInTerm, log.configurationIndex <= commitIndex else { return }
        if configuration.isJoint {
            if configuration.leaving == .automatic, isWritable {
                appendConfiguration(.configuration(configuration.leavingJoint, context: .empty))
            }
        } else if !configuration.voters.contains(id) {
            leaveLeadership()
        }
    }

    /// Steps down, because a committed configuration excludes this leader (Raft paper, section 6). The leader first
    /// sends the commit index to the followers, and asks one of them to campaign.
    private mutating func leaveLeadership() {
        isReplicationDue = true
        for position in peers.indices { peers[position].isProbeSent = false }
        replicate()
        if let successor { send(.timeoutNow, to: successor) }
        becomeFollower(in: term, leader: nil)
    }
}
