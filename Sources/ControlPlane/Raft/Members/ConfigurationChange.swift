package import ApusPrimitives

/// A change to the cluster's members. If more than one voter changes, or if `leaving` is `.explicit`, the cluster first
/// enters a joint configuration, in which decisions need majorities of both the old and the new voters (Raft paper,
/// section 6).
package struct ConfigurationChange: Hashable, Sendable {
    package enum Step: Hashable, Sendable {
        /// Adds a voter, or promotes a learner to a voter.
        case addVoter(NodeID)
        /// Adds a learner, or demotes a voter to a learner.
        case addLearner(NodeID)
        case remove(NodeID)
    }

    package enum Leaving: Hashable, Sendable {
        /// The leader proposes the final configuration as soon as the joint configuration is committed.
        case automatic
        /// The joint configuration stays until `leaveJoint` is proposed.
        case explicit
    }

    /// The steps, which are applied in order as one change. An empty list ends the current joint configuration.
    package var steps: [Step]
    package var leaving: Leaving
    /// Application data that is stored in the entry.
    package var context: Bytes

    package init(_ steps: [Step], leaving: Leaving = .automatic, context: Bytes = .empty) {
        self.steps = steps
        self.leaving = leaving
        self.context = context
    }

    package static let leaveJoint = ConfigurationChange([])
}
