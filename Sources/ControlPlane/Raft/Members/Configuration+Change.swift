// Membership changes (Raft paper, section 6; Ongaro's dissertation, sections 4.1 to 4.3).
extension Configuration {
    /// Returns the result of applying `change` to this non-joint configuration. The result is a joint configuration
    /// (old and new voters together) if more than one voter changes, or if `change.leaving` is `.explicit`.
    ///
    /// Adding or removing a single voter needs no joint configuration, because old and new majorities always overlap.
    func applying(_ change: ConfigurationChange) throws(RaftError) -> Configuration {
        var voters = Set(self.voters)
        var learners = Set(self.learners)
        for step in change.steps {
            switch step {
            case .addVoter(let id):
                learners.remove(id)
                voters.insert(id)
            case .addLearner(let id):
                voters.remove(id)
                learners.insert(id)
            case .remove(let id):
                voters.remove(id)
                learners.remove(id)
            }
        }
        guard !voters.isEmpty else { throw RaftError(.invalid, "a cluster needs at least one voter") }
        guard !voters.union(learners).contains(NodeID(0)) else { throw RaftError(.invalid, "0 is not a valid node") }
        let isJoint = change.leaving == .explicit || voters.symmetricDifference(self.voters).count > 1
        guard isJoint else { return Configuration(voters: voters, learners: learners) }
        // A demoted voter keeps voting in the joint configuration, and becomes a learner only when that ends.
        let demoted = learners.intersection(self.voters)
        return Configuration(
            voters: voters, outgoingVoters: self.voters, learners: learners.subtracting(demoted),
            nextLearners: demoted, leaving: change.leaving)
    }

    var leavingJoint: Configuration { Configuration(voters: voters, learners: learners + nextLearners) }
}
