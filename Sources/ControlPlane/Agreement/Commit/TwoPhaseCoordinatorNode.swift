/// The coordinator of one transaction in two-phase commit: it collects the votes, decides, and sends the outcome.
///
/// Bernstein, Hadzilacos and Goodman, "Concurrency Control and Recovery in Database Systems" (1987), section 7.4.
package struct TwoPhaseCoordinatorNode: AgreementNode {
    /// Nil until it is decided.
    package private(set) var outcome: CommitOutcome?
    private let participants: [Peer]
    private let hadBegun: Bool
    /// Collects the votes, and after the decision the acknowledgements.
    private var poll: Poll

    /// - Parameters:
    ///   - participants: At least one.
    ///   - records: The records that it wrote before a restart, in order.
    package init(participants: [Peer], records: [CommitRecord] = []) {
        self.participants = participants
        hadBegun = records.contains(.begun)
        outcome = records.outcome
        poll = Poll(participants)
    }

    package var situation: String {
        "waits for \(outcome == nil ? "the vote" : "the ack") of \(poll.silent.listed)"
    }

    package mutating func start() -> CommitEffects {
        if let outcome {
            var effects = CommitEffects(recalling: outcome)
            effects.send(.outcome(outcome), to: participants)
            return effects
        }
        if hadBegun { return decide(.abort, because: "no decision is on its disk, so nobody can have committed") }
        var effects = CommitEffects(sending: .prepare, to: participants)
        effects.records = [.begun]
        return effects
    }

    package mutating func receive(_ message: CommitMessage, from sender: Peer) -> CommitEffects {
        switch (message, outcome) {
        case (.yes, nil):
            poll.recordResponse(by: sender)
            if poll.silent.isEmpty { return decide(.commit, because: "every participant voted yes") }
        case (.no, nil):
            return decide(.abort, because: "\(sender) voted no")
        case (.ack, .some):
            poll.recordResponse(by: sender)
        case (.query, let outcome?):
            return CommitEffects(sending: .outcome(outcome), to: [sender])
        default:
            break
        }
        return CommitEffects()
    }

    package mutating func tick() -> CommitEffects {
        let again = poll.tick()
        if let outcome { return CommitEffects(sending: .outcome(outcome), to: again) }
        if poll.hasTimedOut { return decide(.abort, because: "no vote came from \(poll.silent.listed) in time") }
        return CommitEffects(sending: .prepare, to: again)
    }

    private mutating func decide(_ outcome: CommitOutcome, because reason: String) -> CommitEffects {
        self.outcome = outcome
        poll = Poll(participants)
        var effects = CommitEffects(deciding: outcome, because: reason)
        effects.send(.outcome(outcome), to: participants)
        return effects
    }
}
