/// A node's role, term and known leader.
public struct Standing: Hashable, Sendable {
    public enum Role: Hashable, Sendable {
        case follower
        /// The node is asking for pre-votes, to learn whether it would win an election before it starts a new term.
        case preCandidate
        case candidate
        case leader
    }

    public let role: Role
    public let term: Term
    /// The leader of `term`, if known.
    public let leader: NodeID?

    public init(role: Role, term: Term, leader: NodeID?) {
        self.role = role
        self.term = term
        self.leader = leader
    }
}
