public import ApusPrimitives

/// A message between nodes. Messages may be lost, duplicated, delayed and reordered, but not altered.
public struct Message: Hashable, Sendable {
    public let from: NodeID
    public let to: NodeID
    /// The sender's term. A pre-vote request or grant instead carries the term in which the candidate would campaign.
    public let term: Term
    public let body: Body

    public init(from: NodeID, to: NodeID, term: Term, body: Body) {
        self.from = from
        self.to = to
        self.term = term
        self.body = body
    }

    public enum Body: Hashable, Sendable {
        /// RequestVote (Raft paper, section 5.2). `isTransfer` means that the leader is handing over to the sender.
        /// Receivers may then grant their vote even though they have recently heard from that leader.
        case voteRequest(lastIndex: LogIndex, lastTerm: Term, isTransfer: Bool)
        case vote(granted: Bool)
        /// Asks whether the receiver would vote for the sender in the message's `term`. Neither node adopts that term
        /// because of this request (Ongaro's dissertation, section 9.6).
        case preVoteRequest(lastIndex: LogIndex, lastTerm: Term)
        case preVote(granted: Bool)
        /// AppendEntries (Raft paper, section 5.3).
        case append(previousIndex: LogIndex, previousTerm: Term, entries: [Entry], commitIndex: LogIndex)
        /// The sender's log matches the leader's, and is on disk, through `lastIndex`.
        case appendAccepted(lastIndex: LogIndex)
        /// Rejects an append because the follower has no matching entry at `rejectedIndex`, the append's
        /// `previousIndex`. The logs cannot match beyond `hintIndex`, where the follower's entry has `hintTerm`. The
        /// hint lets the leader backtrack many entries at a time (Raft, end of section 5.3).
        case appendRejected(rejectedIndex: LogIndex, hintIndex: LogIndex, hintTerm: Term)
        /// Asserts leadership. `commitIndex` never exceeds the last index that the follower is known to have.
        ///
        /// Before it serves a linearizable read, a leader must check that it still leads (ReadIndex). It sends
        /// heartbeats with a new `round` number, and waits until a majority has echoed that number.
        case heartbeat(commitIndex: LogIndex, round: UInt64)
        case heartbeatAnswer(round: UInt64)
        /// A chunk of the leader's snapshot. The case is boxed so that it does not enlarge every message.
        indirect case snapshot(SnapshotChunk)
        /// The sender has the first `nextOffset` bytes of the snapshot at `index` on disk.
        case snapshotProgress(index: LogIndex, nextOffset: UInt64)
        /// Asks the receiver to campaign immediately (Ongaro's dissertation, section 3.10).
        case timeoutNow
        /// Proposals that a follower forwards to the leader.
        case proposal([Bytes])
        /// A follower asks the leader for a read index. The follower chooses `id`, and `readAnswer` echoes it.
        case readRequest(id: ReadID)
        /// The response to `readRequest`: the read may be served once `index` is applied. Nil means it was rejected.
        case readAnswer(id: ReadID, index: LogIndex?)
    }
}
