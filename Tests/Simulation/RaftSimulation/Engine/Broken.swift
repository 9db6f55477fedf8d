/// A violation of one of Raft's invariants.
package struct Broken: Error, Hashable, Sendable, CustomStringConvertible {
    package enum Rule: String, CaseIterable, Sendable {
        case oneLeader, oneVote, termsGrow, logMatching, leaderCompleteness, commitStays, commitQuorum,
            currentTermCommits
        case electionQuorum, stateMachines, members, promises, reads, linearizable, liveness, disk, snapshots
    }

    package let rule: Rule
    package let message: String

    package init(_ rule: Rule, _ message: String) {
        self.rule = rule
        self.message = message
    }

    package var description: String { "\(rule.rawValue): \(message)" }
}
