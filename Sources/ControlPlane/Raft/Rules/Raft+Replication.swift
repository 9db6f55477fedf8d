package import ApusPrimitives

// Log replication on the leader (Raft paper, sections 5.3 and 5.4.2).
extension Raft {
    /// Proposes commands. A leader appends them together, and a follower forwards them.
    ///
    /// - Throws: `busy` if the uncommitted entries or the whole log would exceed their size limit, or if this node is a
    ///   follower that has not yet written its term to disk; `noLeader` if no leader is known; `transferring` during a
    ///   leadership transfer; `storage` if the disk is full; `invalid` if `commands` is empty.
    package mutating func propose(_ commands: [Bytes]) throws(RaftError) -> Proposed {
        guard !commands.isEmpty else { throw RaftError(.invalid, "no commands to propose") }
        guard role == .leader else { return try forward(commands) }
        let bytes = commands.reduce(0) { $0 + $1.count + Entry.overhead }
        try checkRoom(for: bytes)
        let first = log.lastIndex.next
        appendAsLeader(commands.map { .command($0) })
        return .appended(term: term, first: first)
    }

    private mutating func forward(_ commands: [Bytes]) throws(RaftError) -> Proposed {
        guard let leader else { throw RaftError(.noLeader, "no known leader in term \(term)") }
        // Until the current term and vote are on disk, `send` buffers messages in memory. That buffer has no byte
        // limit, and proposals can be large, so reject proposals in the meantime.
        guard isVoteDurable else { throw RaftError(.busy, "term \(term) is not on disk yet", leader: leader) }
        send(.proposal(commands), to: leader)
        return .forwarded(to: leader)
    }

    mutating func handleProposal(_ commands: [Bytes]) {
        guard role == .leader else { return }
        // The follower that forwarded the commands expects no response, so an error is treated like a lost message.
        _ = try? propose(commands)
    }

    func checkRoom(for bytes: Int) throws(RaftError) {
        if let transferTarget {
            throw RaftError(.transferring, "leadership is being transferred to node \(transferTarget)", leader: id)
        }
        guard isWritable else { throw RaftError(.storage, "the disk is full", leader: id) }
        let uncommitted = uncommittedBytes
        guard uncommitted == 0 || uncommitted + bytes <= options.maximumUncommittedBytes else {
            throw RaftError(
                .busy, "\(uncommitted) bytes are uncommitted, the limit is \(options.maximumUncommittedBytes)",
                leader: id)
        }
        guard log.bytes == 0 || log.bytes + bytes <= options.maximumLogBytes else {
            throw RaftError(
                .busy,
                "the log has \(log.bytes) bytes, the limit is \(options.maximumLogBytes): waiting for a snapshot",
                leader: id)
        }
    }

    var uncommittedBytes: Int { log.bytes(after: commitIndex, through: log.lastIndex) }

    mutating func appendAsLeader(_ payloads: [Entry.Payload]) {
        var index = log.lastIndex
        log.append(
            payloads.map { payload in
                index = index.next
                return Entry(term: term, index: index, payload: payload)
            })
        isReplicationDue = true
    }

    // MARK: Sending

    /// Sends the new entries, in batches, to each follower that is below its limit of unacknowledged appends.
    mutating func replicate() {
        guard isReplicationDue else { return }
        isReplicationDue = false
        guard role == .leader else { return }
        for position in peers.indices where peers[position].id != id { replicate(to: position) }
    }

    private mutating func replicate(to position: Int) {
        switch peers[position].state {
        case .snapshot: break
        case .probe:
            if !peers[position].isProbeSent { peers[position].isProbeSent = sendAppend(to: position) }
        case .replicate:
            while peers[position].nextIndex <= log.lastIndex, !peers[position].isWindowFull(options) {
                guard sendAppend(to: position) else { return }
            }
            // If no append above carried the latest commit index to the follower, send it in an empty append.
            if peers[position].sentCommit < commitIndex { sendAppend(to: position, isEmpty: true) }
        }
    }

    /// Sends a follower its next entries. If they were compacted, starts sending a snapshot instead and returns false.
    @discardableResult
    private mutating func sendAppend(to position: Int, isEmpty: Bool = false) -> Bool {
        let next = peers[position].nextIndex
        let previous = next.previous
        guard let previousTerm = log.term(at: previous) else {
            startSnapshot(to: position)
            return false
        }
        var entries: [Entry] = []
        if !isEmpty, next <= log.lastIndex {
            let last = log.last(from: next, through: log.lastIndex, upTo: options.maximumMessageBytes)
            entries = log.slice(from: next, through: last)
            if peers[position].isReplicating {
                peers[position].sent(through: last, bytes: log.bytes(after: previous, through: last))
            } else {
                peers[position].probedIndex = last
            }
        }
        peers[position].sentCommit = max(peers[position].sentCommit, commitIndex)
        send(
            .append(
                previousIndex: previous, previousTerm: previousTerm, entries: entries, commitIndex: commitIndex),
            to: peers[position].id)
        return true
    }

    /// Sends each follower a heartbeat. Its commit index is capped at the follower's `matchIndex`, because the
    /// follower's later entries may be missing or differ from the leader's.
    mutating func heartbeat() {
        let round = reads.startRound(tick: ticks, index: hasCommittedInTerm ? commitIndex : nil)
        for peer in peers where peer.id != id {
            send(.heartbeat(commitIndex: min(commitIndex, peer.matchIndex), round: round), to: peer.id)
        }
        releaseConfirmedReads()
    }

    // MARK: Responses

    mutating func appendAccepted(by follower: NodeID, lastIndex: LogIndex) {
        guard role == .leader, let position = peerPosition(of: follower), lastIndex <= log.lastIndex else { return }
        peers[position].isRecentlyActive = true
        let hasAdvanced = lastIndex > peers[position].matchIndex
        peers[position].accepted(lastIndex)
        switch peers[position].state {
        case .probe: peers[position].replicate()
        case .replicate: break
        case .snapshot: if peers[position].matchIndex >= log.compactedIndex { peers[position].replicate() }
        }
        isReplicationDue = true
        guard hasAdvanced else { return }
        advanceCommit()
        finishTransferIfReady()
    }

    /// Handles a rejected append. The follower's hint lets the retry skip entries that cannot match (Raft, 5.3).
    mutating func appendRejected(by follower: NodeID, rejectedIndex: LogIndex, hintIndex: LogIndex, hintTerm: Term) {
        guard role == .leader, let position = peerPosition(of: follower) else { return }
        peers[position].isRecentlyActive = true
        switch peers[position].state {
        case .snapshot: return
        // Ignore stale rejections, which are about an earlier probe or about entries already known to match.
        case .probe: guard peers[position].nextIndex.previous == rejectedIndex else { return }
        case .replicate: guard rejectedIndex > peers[position].matchIndex else { return }
        }
        let lastMatch = log.lastPossibleMatch(upTo: min(hintIndex, rejectedIndex.previous), notAfter: hintTerm)
        peers[position].probe(from: lastMatch.next)
        isReplicationDue = true
    }

    mutating func handleHeartbeatResponse(by follower: NodeID, round: UInt64) {
        guard role == .leader, let position = peerPosition(of: follower), round <= reads.round else { return }
        peers[position].isRecentlyActive = true
        peers[position].ackedRound = max(peers[position].ackedRound, round)
        resendIfStalled(position)
        releaseConfirmedReads()
    }

    private mutating func resendIfStalled(_ position: Int) {
        let match = peers[position].matchIndex
        let isStuck = peers[position].matchAtHeartbeat == match
        peers[position].matchAtHeartbeat = match
        if isStuck || !peers[position].isReplicating { resend(position) }
    }

    /// Recovers from a possibly lost append to the follower at `position`.
    ///
    /// If the follower's state is `probe`, the leader repeats the append. If it is `replicate` and some entries are
    /// unacknowledged, the leader sends an empty append. A follower that is missing entries rejects the empty append,
    /// and the leader then resends those entries.
    mutating func resend(_ position: Int) {
        switch peers[position].state {
        case .snapshot: break
        case .probe:
            peers[position].isProbeSent = false
            isReplicationDue = true
        case .replicate:
            if peers[position].nextIndex > peers[position].matchIndex.next { sendAppend(to: position, isEmpty: true) }
        }
    }

    /// Reports that the connection to `id` was lost, along with any messages in flight.
    package mutating func peerUnreachable(_ id: NodeID) {
        guard role == .leader, let position = peerPosition(of: id), peers[position].isReplicating else { return }
        peers[position].probe(from: .zero)
    }

    func peerPosition(of id: NodeID) -> Int? { peers.firstIndex { $0.id == id } }

    // MARK: Committing

    /// Commits the highest entry of this term that a majority has on disk, and with it all earlier ones. Entries of
    /// earlier terms are never committed by counting replicas (Raft paper, section 5.4.2 and figure 8).
    mutating func advanceCommit() {
        guard role == .leader else { return }
        let agreed = LogIndex(Quorum.agreed(peers) { $0.matchIndex.rawValue })
        guard agreed > commitIndex, agreed <= log.lastIndex, log.term(at: agreed) == term else { return }
        commitIndex = agreed
        isReplicationDue = true
        configurationMayBeCommitted()
    }

    /// Counts the leader's own durable entries towards the majority, like a follower's acknowledgement.
    mutating func ownEntriesPersisted() {
        guard role == .leader, let position = peerPosition(of: id) else { return }
        let match = min(writes.durableIndex, log.lastIndex)
        guard match > peers[position].matchIndex else { return }
        peers[position].accepted(match)
        advanceCommit()
    }
}
