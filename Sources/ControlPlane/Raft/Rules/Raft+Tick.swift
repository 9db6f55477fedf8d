extension Raft {
    /// Advances this node's clock by one tick. All timeouts in `RaftOptions` are measured in these ticks.
    package mutating func tick() {
        ticks += 1
        electionElapsed += 1
        isCommitWriteDue = true
        if role == .leader { tickAsLeader() } else { tickAsFollower() }
    }

    private mutating func tickAsFollower() {
        // The counter is only ever compared with `electionTicks`, so it is capped there and cannot overflow.
        ticksSinceLeader = min(ticksSinceLeader + 1, options.electionTicks)
        expireForwardedReads()
        if electionElapsed >= electionTimeout {
            drawElectionTimeout()
            campaign()
        }
    }

    private mutating func tickAsLeader() {
        if isDiskStalled { return stepDownForStalledDisk() }
        tickTransfer()
        tickSnapshotTransfers()
        if electionElapsed >= options.electionTicks {
            electionElapsed = 0
            if options.checkQuorum, !hasActiveQuorum() { return becomeFollower(in: term, leader: nil) }
            if !isWritable { handOver() }
        }
        heartbeatElapsed += 1
        if heartbeatElapsed >= options.heartbeatTicks {
            heartbeatElapsed = 0
            heartbeat()
        }
    }

    /// Returns whether a majority responded since the last check, and clears `isRecentlyActive` (Ongaro's dissertation,
    /// 6.2).
    private mutating func hasActiveQuorum() -> Bool {
        let active = Quorum.agreed(peers) { $0.id == id || $0.isRecentlyActive ? 1 : 0 }
        for position in peers.indices {
            // Abandon a snapshot transfer to a silent follower, so that the snapshot's file can be deleted.
            if !peers[position].isRecentlyActive, peers[position].transfer != nil { peers[position].probe(from: .zero) }
            peers[position].isRecentlyActive = false
        }
        return active >= 1
    }

    /// Steps down, and asks the most up-to-date follower to take over. Otherwise a leader with a stalled disk would
    /// keep sending heartbeats, and never be replaced.
    private mutating func stepDownForStalledDisk() {
        if let successor { send(.timeoutNow, to: successor) }
        becomeFollower(in: term, leader: nil)
    }
}
