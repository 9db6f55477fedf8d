/// A participant of one transaction in two-phase commit.
///
/// From voting yes until it learns the outcome, it is uncertain and may neither commit nor abort. It then queries all
/// nodes (cooperative termination: Bernstein, Hadzilacos and Goodman, section 7.4), and blocks while none knows.
package struct TwoPhaseParticipantNode: AgreementNode {
    /// Nil until this node knows the outcome.
    package private(set) var outcome: CommitOutcome?
    private let coordinator: Peer
    private let others: [Peer]
    private let canCommit: Bool
    private var isPrepared: Bool
    private var waited = 0

    /// - Parameters:
    ///   - others: The other participants.
    ///   - canCommit: Its vote.
    ///   - records: The records that it wrote before a restart, in order.
    package init(coordinator: Peer, others: [Peer], canCommit: Bool, records: [CommitRecord] = []) {
        self.coordinator = coordinator
        self.others = others
        self.canCommit = canCommit
        isPrepared = records.contains(.prepared)
        outcome = records.outcome
    }

    package var situation: String {
        isPrepared ? "voted yes, and keeps its locks until it hears the outcome" : "waits for prepare"
    }

    package mutating func start() -> CommitEffects {
        if let outcome { return CommitEffects(recalling: outcome) }
        return isPrepared ? ask() : CommitEffects()
    }

    package mutating func receive(_ message: CommitMessage, from sender: Peer) -> CommitEffects {
        var effects = CommitEffects()
        switch message {
        case .prepare:
            if outcome == nil, !canCommit { effects = decide(.abort, because: "it cannot commit") }
            if outcome == nil, !isPrepared {
                (isPrepared, waited) = (true, 0)
                effects.records = [.prepared]
            }
            effects.send(outcome == .abort ? .no : .yes, to: [sender])
        case .outcome(let reported):
            if outcome == nil { effects = decide(reported, because: "\(sender) said so") }
            if sender == coordinator { effects.send(.ack, to: [sender]) }
        case .query:
            if outcome == nil, !isPrepared {
                effects = decide(.abort, because: "\(sender) is in doubt, and without this vote nobody can commit")
            }
            effects.send(outcome.map { .outcome($0) } ?? .state(.uncertain), to: [sender])
        case .yes, .no, .precommit, .ack, .state:
            break
        }
        return effects
    }

    package mutating func tick() -> CommitEffects {
        guard outcome == nil else { return CommitEffects() }
        waited += 1
        guard waited > Timing.timeout else { return CommitEffects() }
        return isPrepared ? ask() : decide(.abort, because: "it was not asked in time, and has promised nothing")
    }

    private mutating func ask() -> CommitEffects {
        waited = 0
        return CommitEffects(sending: .query, to: [coordinator] + others)
    }

    private mutating func decide(_ outcome: CommitOutcome, because reason: String) -> CommitEffects {
        self.outcome = outcome
        return CommitEffects(deciding: outcome, because: reason)
    }
}
