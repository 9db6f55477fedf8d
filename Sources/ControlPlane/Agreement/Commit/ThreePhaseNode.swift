/// The coordinator or a participant of one transaction in three-phase commit.
///
/// No node commits while a live node is uncertain. So if the coordinator fails, the participants can finish alone: they
/// commit if one of them is precommitted, and otherwise abort. This treats a silent node as crashed, so it is unsafe
/// under a partition, or with delays beyond `Timing.maxTimelyDelay`.
///
/// Skeen, "Nonblocking Commit Protocols" (SIGMOD 1981); Bernstein, Hadzilacos and Goodman, section 7.5. Instead of an
/// election, each participant has its own time slot to finish the transaction, counted from its vote.
package struct ThreePhaseNode: AgreementNode {
    /// A participant's time slot, in ticks: two polls and one timeout of skew between votes, so that none overlap.
    package static let turn = 3 * Timing.timeout

    private enum Request: Sendable {
        /// Leads to `precommit` if all vote yes, and to abort on a no or a timeout.
        case votes
        /// Once all have responded or timed out, leads to `precommit` if any node is precommitted, and else to abort.
        case states
        /// Leads to commit once all have responded or timed out.
        case precommit
        /// After a restart. Ends when a node knows the outcome, or with abort if all nodes have restarted.
        case outcome

        var message: CommitMessage {
            switch self {
            case .votes: .prepare
            case .precommit: .precommit
            case .states, .outcome: .query
            }
        }
    }

    /// Nil until this node knows the outcome.
    package private(set) var outcome: CommitOutcome?
    /// 0 for the coordinator.
    private let rank: Int
    private let others: [Peer]
    private let otherParticipants: [Peer]
    private let canCommit: Bool
    private let hadBegun: Bool
    /// Nil before its vote.
    private var doubt: CommitMessage.Doubt?
    private var request: Request?
    private var poll = Poll([])
    /// The ticks since its vote, or else since its start.
    private var age = 0

    /// - Parameters:
    ///   - id: `coordinator` or one of `participants`.
    ///   - participants: At least one, in the same order at every node.
    ///   - canCommit: The vote of a participant.
    ///   - records: The records that it wrote before a restart, in order.
    package init(
        id: Peer, coordinator: Peer, participants: [Peer], canCommit: Bool = true, records: [CommitRecord] = []
    ) {
        rank = participants.firstIndex(of: id).map { $0 + 1 } ?? 0
        otherParticipants = participants.filter { $0 != id }
        others = (id == coordinator ? [] : [coordinator]) + otherParticipants
        self.canCommit = canCommit
        hadBegun = records.contains(.begun)
        outcome = records.outcome
        doubt = records.contains(.prepared) || records.contains(.precommitted) ? .restarted : nil
    }

    package var situation: String {
        if doubt == .restarted { return "was down and may have missed the outcome: waits for \(poll.silent.listed)" }
        if request != nil { return "waits for an answer from \(poll.silent.listed)" }
        return doubt.map { "is \($0.rawValue), and waits for the outcome or its turn" } ?? "waits for prepare"
    }

    package mutating func start() -> CommitEffects {
        if let outcome { return CommitEffects(recalling: outcome) }
        if doubt == .restarted { return ask(.outcome, others) }
        guard rank == 0 else { return CommitEffects() }
        if hadBegun { return announce(.abort, because: "it never said precommit, so nobody can have committed") }
        var effects = ask(.votes, others)
        effects.records = [.begun]
        return effects
    }

    package mutating func receive(_ message: CommitMessage, from sender: Peer) -> CommitEffects {
        switch message {
        case .prepare:
            return vote(to: sender)
        case .query:
            return handleQuery(of: sender)
        case .precommit where outcome == nil && (doubt == .uncertain || doubt == .precommitted):
            doubt = .precommitted
            return CommitEffects(sending: .ack, to: [sender])
        case .outcome(let reported) where outcome == nil:
            let reason = "\(sender) said so"
            return request == .states ? announce(reported, because: reason) : decide(reported, because: reason)
        case .no where request == .votes:
            return announce(.abort, because: "\(sender) voted no")
        case .state(let theirs) where request == .states:
            if theirs == .precommitted { doubt = .precommitted }
            return count(sender)
        case .yes where request == .votes, .ack where request == .precommit,
            .state(.restarted) where request == .outcome:
            return count(sender)
        default:
            return CommitEffects()
        }
    }

    package mutating func tick() -> CommitEffects {
        guard outcome == nil else { return CommitEffects() }
        age += 1
        if let request {
            let again = poll.tick()
            if poll.hasTimedOut, request != .outcome { return conclude() }
            return CommitEffects(sending: request.message, to: again)
        }
        if doubt == nil, age > Timing.timeout {
            return decide(.abort, because: "it was not asked in time, and has promised nothing")
        }
        guard age == rank * Self.turn else { return CommitEffects() }
        var effects = ask(.states, others)
        effects.notes = ["takes over: it is its turn, and it has heard no outcome"]
        return effects
    }

    private mutating func vote(to coordinator: Peer) -> CommitEffects {
        var effects = CommitEffects()
        if outcome == nil, !canCommit { effects = decide(.abort, because: "it cannot commit") }
        if outcome == nil, doubt == nil {
            (doubt, age) = (.uncertain, 0)
            effects.records = [.prepared]
        }
        effects.send(outcome == .abort ? .no : .yes, to: [coordinator])
        return effects
    }

    private mutating func handleQuery(of sender: Peer) -> CommitEffects {
        var effects = CommitEffects()
        if outcome == nil, doubt == nil, rank > 0 {
            effects = decide(.abort, because: "\(sender) is in doubt, and without this vote nobody can commit")
        }
        effects.send(outcome.map { .outcome($0) } ?? .state(doubt ?? .uncertain), to: [sender])
        return effects
    }

    private mutating func ask(_ request: Request, _ peers: [Peer]) -> CommitEffects {
        (self.request, poll) = (request, Poll(peers))
        return peers.isEmpty ? conclude() : CommitEffects(sending: request.message, to: peers)
    }

    private mutating func count(_ sender: Peer) -> CommitEffects {
        poll.recordResponse(by: sender)
        return poll.silent.isEmpty ? conclude() : CommitEffects()
    }

    /// Continues once every node has responded or is presumed dead.
    private mutating func conclude() -> CommitEffects {
        let dead = poll.silent.isEmpty ? "" : "; it takes \(poll.silent.listed) for dead"
        switch request {
        case .votes where poll.silent.isEmpty:
            doubt = .precommitted
            var effects = ask(.precommit, others)
            effects.records.insert(.precommitted, at: 0)
            return effects
        case .votes:
            return announce(.abort, because: "no vote came from \(poll.silent.listed) in time")
        case .states where doubt == .precommitted:
            var effects = ask(.precommit, otherParticipants)
            effects.notes = ["finds somebody precommitted, so all voted yes"]
            return effects
        case .states:
            return announce(.abort, because: "nobody that it reaches is precommitted\(dead)")
        case .precommit:
            return announce(.commit, because: "all voted yes, and nobody that it reaches is uncertain\(dead)")
        case .outcome:
            return announce(.abort, because: "everybody was down, and nobody had decided")
        case nil:
            return CommitEffects()
        }
    }

    private mutating func announce(_ outcome: CommitOutcome, because reason: String) -> CommitEffects {
        var effects = decide(outcome, because: reason)
        effects.send(.outcome(outcome), to: others)
        return effects
    }

    private mutating func decide(_ outcome: CommitOutcome, because reason: String) -> CommitEffects {
        (self.outcome, request) = (outcome, nil)
        return CommitEffects(deciding: outcome, because: reason)
    }
}
