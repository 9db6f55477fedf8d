/// How a transaction ends.
package enum CommitOutcome: String, Hashable, Sendable {
    case commit
    case abort
}

/// The messages of two-phase and three-phase commit.
package enum CommitMessage: Hashable, AgreementMessage {
    /// The state that an undecided node reports.
    package enum Doubt: String, Hashable, Sendable {
        /// It voted yes, and knows no more.
        case uncertain
        /// It knows that all participants voted yes.
        case precommitted
        /// It was down, and may have missed anything.
        case restarted
    }

    /// Asks for the receiver's vote.
    case prepare
    /// The sender can commit, and will no longer abort unilaterally.
    case yes
    case no
    /// All participants voted yes. Only in three-phase commit.
    case precommit
    case outcome(CommitOutcome)
    /// Acknowledges `outcome` in two-phase commit, and `precommit` in three-phase commit.
    case ack
    /// Asks what the receiver knows. The response is `outcome` or `state`.
    case query
    case state(Doubt)

    package var kind: String {
        switch self {
        case .prepare: "prepare"
        case .yes: "yes"
        case .no: "no"
        case .precommit: "precommit"
        case .outcome(let outcome): outcome.rawValue
        case .ack: "ack"
        case .query: "query"
        case .state: "state"
        }
    }

    package var description: String {
        if case .state(let doubt) = self { "state: \(doubt.rawValue)" } else { kind }
    }
}

/// A record that a node of two-phase or three-phase commit stores on disk.
package enum CommitRecord: Hashable, Sendable, CustomStringConvertible {
    /// The coordinator has asked for votes.
    case begun
    /// The participant has voted yes.
    case prepared
    /// The coordinator of three-phase commit may have sent `precommit`, and can no longer abort unilaterally.
    case precommitted
    case decided(CommitOutcome)

    package var description: String {
        switch self {
        case .begun: "begun"
        case .prepared: "prepared"
        case .precommitted: "precommitted"
        case .decided(let outcome): outcome.rawValue
        }
    }
}

package typealias CommitEffects = Effects<CommitMessage, CommitRecord>

extension [CommitRecord] {
    var outcome: CommitOutcome? {
        for case .decided(let outcome) in self { return outcome }
        return nil
    }
}

extension CommitEffects {
    init(sending message: CommitMessage, to peers: [Peer]) {
        self.init()
        send(message, to: peers)
    }

    init(deciding outcome: CommitOutcome, because reason: String) {
        self.init()
        records = [.decided(outcome)]
        decisions = [Decision(outcome.rawValue, because: reason)]
    }

    init(recalling outcome: CommitOutcome) {
        self.init()
        decisions = [Decision(outcome.rawValue, because: "it is on its disk")]
    }
}
