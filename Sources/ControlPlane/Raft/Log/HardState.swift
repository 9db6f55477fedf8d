/// The state that must survive a restart, apart from the log (Raft paper, figure 2, "persistent state").
public struct HardState: Hashable, Sendable {
    public var term: Term
    /// The node that this node voted for in `term`.
    public var votedFor: NodeID?
    /// The last known commit index. Storing it is optional, but lets a restarted node apply entries immediately.
    public var commitIndex: LogIndex

    public init(term: Term = .zero, votedFor: NodeID? = nil, commitIndex: LogIndex = .zero) {
        self.term = term
        self.votedFor = votedFor
        self.commitIndex = commitIndex
    }
}
