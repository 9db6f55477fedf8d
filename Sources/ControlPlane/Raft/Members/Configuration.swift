/// The membership of a cluster. In a joint configuration (Raft paper, section 6), a decision needs a majority of both
/// `voters` and `outgoingVoters`. Every list is sorted and has no duplicates.
public struct Configuration: Hashable, Sendable {
    /// The nodes whose votes and acknowledgements count. In a joint configuration, these are the new voters.
    package private(set) var voters: [NodeID]
    /// The voters of the old configuration while this one is joint; empty otherwise.
    package private(set) var outgoingVoters: [NodeID]
    /// The nodes that receive the log but do not vote or count towards a quorum.
    package private(set) var learners: [NodeID]
    /// The members of `outgoingVoters` that become learners when the joint configuration ends.
    package private(set) var nextLearners: [NodeID]
    /// How the joint configuration ends; `.automatic` if this one is not joint.
    package private(set) var leaving: ConfigurationChange.Leaving

    package init(
        voters: some Sequence<NodeID>, outgoingVoters: some Sequence<NodeID> = [], learners: some Sequence<NodeID> = [],
        nextLearners: some Sequence<NodeID> = [], leaving: ConfigurationChange.Leaving = .automatic
    ) {
        self.voters = Set(voters).sorted()
        self.outgoingVoters = Set(outgoingVoters).sorted()
        self.learners = Set(learners).sorted()
        self.nextLearners = Set(nextLearners).sorted()
        self.leaving = self.outgoingVoters.isEmpty ? .automatic : leaving
    }

    package var isJoint: Bool { !outgoingVoters.isEmpty }

    /// Whether `id` is in `voters` or `outgoingVoters`.
    package func isVoter(_ id: NodeID) -> Bool { voters.contains(id) || outgoingVoters.contains(id) }

    /// All nodes that receive the log, in ascending order.
    public var members: [NodeID] { Set(voters + outgoingVoters + learners + nextLearners).sorted() }

    var memberCount: Int { voters.count + outgoingVoters.count + learners.count + nextLearners.count }
}
