import DequeModule

/// A leader's replication state for one member (Raft paper, figure 2, "volatile state on leaders").
struct Progress: Sendable {
    enum State: Sendable {
        /// Sends one append at a time to find where the logs match, and then moves to `replicate`. Moves to `snapshot`
        /// if the entries that the follower needs have been compacted.
        case probe
        /// Pipelines appends. Moves to `probe` after a rejection or a lost connection, and to `snapshot` if the next
        /// entry is compacted.
        case replicate
        /// Sends a snapshot. Moves to `replicate` once the follower has it, or to `probe` if sending is abandoned.
        indirect case snapshot(SnapshotTransfer)
    }

    let id: NodeID
    var isVoter = false
    var isOutgoingVoter = false

    var state = State.probe
    /// The last index known to be on the member's disk. Never decreases.
    var matchIndex = LogIndex.zero
    var nextIndex: LogIndex
    var sentCommit = LogIndex.zero
    var isProbeSent = false
    /// The index of the last entry in the unacknowledged append that was sent in the `probe` state.
    var probedIndex = LogIndex.zero
    /// Whether the member has responded since the last quorum check.
    var isRecentlyActive = true
    var ackedRound: UInt64 = 0
    /// The `matchIndex` at the previous heartbeat response, kept to detect a member that has stopped making progress.
    var matchAtHeartbeat: LogIndex?

    private var inflight: Deque<(last: LogIndex, bytes: Int)> = []
    private(set) var inflightBytes = 0

    init(id: NodeID, nextIndex: LogIndex) {
        self.id = id
        self.nextIndex = nextIndex
    }

    var inflightMessages: Int { inflight.count }

    var isReplicating: Bool {
        if case .replicate = state { true } else { false }
    }

    var transfer: SnapshotTransfer? {
        if case .snapshot(let transfer) = state { transfer } else { nil }
    }

    func isWindowFull(_ options: RaftOptions) -> Bool {
        inflight.count >= options.maximumInflightMessages || inflightBytes >= options.maximumInflightBytes
    }

    mutating func sent(through last: LogIndex, bytes: Int) {
        nextIndex = last.next
        inflight.append((last, bytes))
        inflightBytes += bytes
    }

    /// Records that the member has the log through `index`. A stale response changes nothing.
    mutating func accepted(_ index: LogIndex) {
        matchIndex = max(matchIndex, index)
        nextIndex = max(nextIndex, matchIndex.next)
        while let first = inflight.first, first.last <= matchIndex {
            inflightBytes -= first.bytes
            inflight.removeFirst()
        }
    }

    mutating func probe(from next: LogIndex) {
        state = .probe
        nextIndex = max(next, matchIndex.next)
        isProbeSent = false
        probedIndex = .zero
        forgetInflight()
    }

    /// Switches from probing to pipelined appends. Entries that were already sent while probing are not sent again.
    mutating func replicate() {
        state = .replicate
        nextIndex = max(matchIndex, probedIndex).next
        isProbeSent = false
        probedIndex = .zero
        forgetInflight()
    }

    mutating func send(_ transfer: SnapshotTransfer) {
        state = .snapshot(transfer)
        isProbeSent = false
        probedIndex = .zero
        forgetInflight()
    }

    private mutating func forgetInflight() {
        inflight.removeAll(keepingCapacity: true)
        inflightBytes = 0
    }
}
