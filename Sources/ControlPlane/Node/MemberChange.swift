import ApusPrimitives
public import ApusRaft

/// One step of a membership change.
public enum MemberChange: Hashable, Sendable {
    /// Adds a voter, or promotes a learner whether it has caught up or not.
    case addVoter(Member)
    /// Adds a learner, which receives the log but does not vote. If the member is already a voter, it is demoted.
    case addLearner(Member)
    /// Promotes a learner to a voter. Fails with `.learnerBehind` if the learner has not caught up with the leader.
    case promote(NodeID)
    /// Changes a member's address.
    case update(Member)
    /// Removes a member permanently: the node stops with `.removed`, and its ID cannot be reused.
    case remove(NodeID)

    func isRemoval(of isConcerned: (NodeID) -> Bool) -> Bool {
        if case .remove(let id) = self { isConcerned(id) } else { false }
    }
}

/// A membership change that the leader has validated and translated into steps for `Raft`.
struct ResolvedChange {
    let steps: [ConfigurationChange.Step]
    /// The members whose addresses the change sets.
    let members: [Member]

    /// The fraction of the leader's log that a learner must have before it can be promoted to a voter, as in etcd.
    private static let caughtUp = 0.9

    /// - Throws: `NodeError`, if an ID is reused, a learner is too far behind to be promoted, or a change is invalid.
    init(_ changes: [MemberChange], _ status: Status, removed: (NodeID) -> Bool) throws(NodeError) {
        var steps: [ConfigurationChange.Step] = []
        var members: [Member] = []
        for change in changes {
            switch change {
            case .addVoter(let member), .addLearner(let member):
                if removed(member.id) {
                    throw NodeError(.removed, "node \(member.id) was removed: its ID cannot be reused")
                }
                members.append(member)
                if case .addVoter = change {
                    steps.append(.addVoter(member.id))
                } else {
                    steps.append(.addLearner(member.id))
                }
            case .promote(let id):
                guard status.configuration.learners.contains(id) else {
                    throw NodeError(.invalidRequest, "node \(id) is not a learner")
                }
                try Self.checkProgress(of: id, status)
                steps.append(.addVoter(id))
            case .update(let member):
                let isLearner = status.configuration.learners.contains(member.id)
                guard isLearner || status.configuration.voters.contains(member.id) else {
                    throw NodeError(.invalidRequest, "node \(member.id) is not a member")
                }
                steps.append(isLearner ? .addLearner(member.id) : .addVoter(member.id))
                members.append(member)
            case .remove(let id): steps.append(.remove(id))
            }
        }
        (self.steps, self.members) = (steps, members)
    }

    private static func checkProgress(of id: NodeID, _ status: Status) throws(NodeError) {
        let has = status.peers.first { $0.id == id }?.matchIndex ?? .zero
        let whole = status.peers.first { $0.id == status.id }?.matchIndex ?? status.durableIndex
        guard Double(has.rawValue) >= Double(whole.rawValue) * caughtUp else {
            throw NodeError(
                .learnerBehind, "node \(id) has the log up to index \(has), the leader up to \(whole)",
                retry: .after(.seconds(1)))
        }
    }
}
