// Linearizable reads (Raft paper, section 8; Ongaro's dissertation, section 6.4).
extension Raft {
    /// Requests a linearizable read. The result arrives in `Ready.reads` or `Ready.refusedReads`.
    ///
    /// - Throws: `noLeader`; `busy` if `maximumPendingReads` are pending.
    package mutating func read(_ id: ReadID, mode: ReadMode = .quorum) throws(RaftError) {
        guard reads.count < options.maximumPendingReads else {
            throw RaftError(.busy, "\(reads.count) reads are in progress", leader: leader)
        }
        guard leader != nil else { throw RaftError(.noLeader, "no known leader in term \(term)") }
        guard role == .leader else { return reads.forward(id) }
        if mode == .lease, hasLease {
            readyReads.append(Ready.Read(id: id, index: commitIndex))
        } else {
            reads.wait(.here(id))
        }
    }

    /// Whether this leader has committed an entry in its term. Before that, its commit index may lag (Raft paper,
    /// section 8).
    var hasCommittedInTerm: Bool { role == .leader && commitIndex >= firstIndexOfTerm }

    /// Whether this leader may serve reads without contacting its followers.
    ///
    /// A follower does not vote for `electionTicks` after a heartbeat. So once a majority acknowledges a heartbeat, no
    /// other node can be elected for that long. This period, minus a margin for rounding and clock drift, is the lease.
    /// A leadership transfer forfeits the lease, because followers then vote without waiting.
    var hasLease: Bool {
        guard hasCommittedInTerm, options.checkQuorum, !reads.isLeaseForfeited, let since = reads.confirmedTick
        else { return false }
        return ticks - since + UInt64(options.leaseMarginTicks) < UInt64(options.electionTicks)
    }

    /// Sends heartbeats if reads are waiting. Before serving a read, this node must prove that it is still the leader:
    /// a majority must acknowledge a heartbeat that was sent after the read arrived.
    mutating func startReadRound() {
        if areReadsWaitingForRound { heartbeat() }
    }

    var areReadsWaitingForRound: Bool { hasCommittedInTerm && !reads.waiting.isEmpty }

    /// Completes each read once a majority has acknowledged a heartbeat sent after the read arrived. The read may be
    /// served when the log has been applied through `round.index`.
    mutating func releaseConfirmedReads() {
        let own = reads.round
        let round = Quorum.agreed(peers) { $0.id == id ? own : $0.ackedRound }
        let window = UInt64(options.electionTicks)
        let done = reads.confirmed(through: min(round, own), oldest: ticks > window ? ticks - window : 0)
        for round in done {
            for read in round.reads { finishRead(read, index: round.index) }
        }
    }

    private mutating func finishRead(_ read: ReadQueue.Origin, index: LogIndex?) {
        switch read {
        case .here(let id):
            if let index { readyReads.append(Ready.Read(id: id, index: index)) } else { rejectedReads.append(id) }
        case .follower(let follower, let ticket): send(.readAnswer(id: ticket, index: index), to: follower)
        }
    }

    mutating func abandonReads() {
        for read in reads.abandon() { finishRead(read, index: nil) }
    }

    mutating func handleReadRequest(from follower: NodeID, ticket: ReadID) {
        guard role == .leader, reads.count < options.maximumPendingReads else {
            return send(.readAnswer(id: ticket, index: nil), to: follower)
        }
        reads.wait(.follower(follower, ticket: ticket))
    }

    mutating func handleReadResponse(ticket: ReadID, index: LogIndex?) {
        for id in reads.takeForwarded(ticket) { finishRead(.here(id), index: index) }
    }

    mutating func forwardReads() {
        guard role == .follower, let leader, !reads.unsent.isEmpty else { return }
        send(.readRequest(id: reads.sendUnsent(tick: ticks)), to: leader)
    }

    /// Fails the reads that were forwarded to the leader and have had no response for `electionTicks` ticks.
    mutating func expireForwardedReads() {
        let window = UInt64(options.electionTicks)
        guard ticks > window else { return }
        rejectedReads += reads.expire(before: ticks - window)
    }
}
