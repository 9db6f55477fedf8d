package import ApusPrimitives

/// A proposer of single-decree Paxos: it gets its value chosen, or finds out which other one is.
///
/// Lamport, "Paxos Made Simple" (2001), sections 2.2 to 2.4.
package struct PaxosProposer: AgreementNode {
    /// Nil until this node knows the chosen value.
    package private(set) var chosen: String?
    private let id: Peer
    private let value: String
    private let acceptors: [Peer]
    private let rivalry: Rivalry
    private var random: SeededRandom
    /// The highest round that it has used or seen.
    private var round: Int
    private var campaign: Campaign?
    private var ticksLeft: Int
    private var defeats = 0

    /// - Parameters:
    ///   - acceptors: At least one, the same for every proposer.
    ///   - pause: The ticks before its first ballot.
    ///   - records: The records that it wrote before a restart, in order.
    package init(
        id: Peer, value: String, acceptors: [Peer], rivalry: Rivalry = .backsOff, pause: Int = 0,
        records: [PaxosRecord] = [], random: SeededRandom
    ) {
        (self.id, self.value, self.acceptors) = (id, value, acceptors)
        (self.rivalry, self.ticksLeft, self.random) = (rivalry, pause, random)
        round = records.lastRound
        for case .chosen(_, let value) in records { chosen = value }
    }

    package var situation: String { campaign?.situation ?? "waits before its next ballot" }

    package mutating func start() -> PaxosEffects {
        var effects = PaxosEffects()
        if let chosen { effects.decisions = [Decision(chosen, because: "it is on its disk")] }
        beginIfDue(&effects)
        return effects
    }

    package mutating func receive(_ message: PaxosMessage, from sender: Peer) -> PaxosEffects {
        var effects = PaxosEffects()
        switch message {
        case .promise(let ballot, let accepted):
            guard campaign?.promised(ballot, by: sender, accepted: accepted) == true else { break }
            let inherited = campaign?.inherited[0]?.value
            if let inherited, inherited != value { effects.notes = ["gives up \(value): \(inherited) may be chosen"] }
            campaign?.propose(inherited ?? value, slot: 0, &effects)
        case .accepted(let ballot, let slot):
            guard let decision = campaign?.accepted(ballot, slot: slot, by: sender) else { break }
            (chosen, campaign) = (decision.value, nil)
            effects.records = [.chosen(slot: slot, value: decision.value)]
            effects.decisions = [decision]
        case .reject(let ballot, let promised) where ballot == campaign?.ballot:
            (campaign, round) = (nil, max(round, promised.round))
            defeats += 1
            ticksLeft = rivalry.backoff(afterDefeats: defeats, using: &random)
            if ticksLeft > 0 { effects.notes = ["is overtaken, and backs off"] }
            beginIfDue(&effects)
        default:
            break
        }
        return effects
    }

    package mutating func tick() -> PaxosEffects {
        var effects = PaxosEffects()
        campaign?.tick(&effects)
        ticksLeft = max(ticksLeft - 1, 0)
        beginIfDue(&effects)
        return effects
    }

    private mutating func beginIfDue(_ effects: inout PaxosEffects) {
        guard chosen == nil, campaign == nil, ticksLeft <= 0 else { return }
        round += 1
        campaign = Campaign(Ballot(round: round, proposer: id), firstSlot: 0, acceptors: acceptors, &effects)
    }
}
