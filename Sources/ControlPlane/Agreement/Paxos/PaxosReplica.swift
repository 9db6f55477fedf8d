package import ApusPrimitives

/// A replica of multi-decree Paxos: proposer, acceptor and learner of a log of commands.
///
/// A leader runs phase 1 once for all slots that it does not know, proposes again what may have been chosen there, fills the
/// gaps with `noOp`, and from then on needs one round trip for a command. Lamport, "Paxos Made Simple" (2001), section 3.
package struct PaxosReplica: AgreementNode {
    /// The command that fills a gap.
    package static let noOp = "no-op"
    /// The maximum number of commands that wait to be chosen.
    package static let maxPending = 1_024
    /// A leader proposes no new command while this many slots are open.
    package static let maxOpenSlots = 8
    /// The maximum number of slots in the response to one `fetch`.
    package static let maxFetchedSlots = 32

    /// The chosen commands from slot 1, without gaps. Decisions are reported in this order.
    package private(set) var log: [String] = []
    private let id: Peer
    private let replicas: [Peer]
    private let rivalry: Rivalry
    private var random: SeededRandom
    private var acceptor: PaxosAcceptor
    /// The decisions for slots after a gap in `log`.
    private var ahead: [Int: Decision] = [:]
    private var pending: [String] = []
    /// The highest round that it has used or seen.
    private var round: Int
    private var campaign: Campaign?
    private var nextSlot = 1
    /// Ticks until it campaigns, or as leader until its next heartbeat.
    private var ticksLeft: Int

    /// - Parameters:
    ///   - replicas: All replicas, including `id`.
    ///   - pause: The ticks before its first ballot, unless it hears from a leader.
    ///   - records: The records that it wrote before a restart, in order.
    package init(
        id: Peer, replicas: [Peer], rivalry: Rivalry = .backsOff, pause: Int = Timing.timeout,
        records: [PaxosRecord] = [], random: SeededRandom
    ) {
        (self.id, self.replicas) = (id, replicas)
        (self.rivalry, self.ticksLeft, self.random) = (rivalry, pause, random)
        acceptor = PaxosAcceptor(records: records)
        round = max(records.lastRound, acceptor.promised?.round ?? 0)
        for case .chosen(_, let value) in records { log.append(value) }
    }

    package var situation: String {
        campaign?.situation ?? acceptor.promised.map { "last promised ballot \($0)" } ?? "knows no leader"
    }

    /// Queues `command` in memory until it is chosen, and proposes it whenever this replica leads. A client submits it
    /// to every replica. Equal commands are deduplicated, although one can fill two slots after a change of leader.
    ///
    /// - Returns: False if `maxPending` commands are already waiting.
    package mutating func submit(_ command: String) -> Bool {
        if pending.contains(command) || log.contains(command) { return true }
        guard pending.count < Self.maxPending else { return false }
        pending.append(command)
        return true
    }

    package mutating func start() -> PaxosEffects {
        var effects = PaxosEffects()
        effects.decisions = log.enumerated().map { Decision($1, slot: $0 + 1, because: "it is on its disk") }
        if ticksLeft <= 0 { begin(&effects) }
        return settled(effects)
    }

    package mutating func receive(_ message: PaxosMessage, from sender: Peer) -> PaxosEffects {
        var effects = PaxosEffects()
        handle(message, from: sender, &effects)
        return settled(effects)
    }

    package mutating func tick() -> PaxosEffects {
        var effects = PaxosEffects()
        ticksLeft = max(ticksLeft - 1, 0)
        campaign?.tick(&effects)
        if let campaign, campaign.isPrepared {
            proposePending(&effects)
            if ticksLeft == 0 {
                ticksLeft = Timing.resend
                effects.send(.heartbeat(campaign.ballot, length: log.count), to: replicas.filter { $0 != id })
            }
        } else if campaign == nil, ticksLeft == 0 {
            begin(&effects)
        }
        return settled(effects)
    }

    /// Handles messages to itself immediately, which is safe because all records are written before anything is sent.
    private mutating func settled(_ effects: PaxosEffects) -> PaxosEffects {
        var effects = effects
        while let position = effects.messages.firstIndex(where: { $0.to == id }) {
            let message = effects.messages.remove(at: position).message
            handle(message, from: id, &effects)
        }
        return effects
    }

    private mutating func handle(_ message: PaxosMessage, from sender: Peer, _ effects: inout PaxosEffects) {
        switch message {
        case .prepare, .accept:
            let response = acceptor.receive(message, from: sender)
            effects.records += response.records
            effects.messages += response.messages
            if let promised = acceptor.promised, promised.proposer == sender { yield(to: promised) }
        case .heartbeat(let ballot, let length):
            if let rejection = acceptor.rejection(of: ballot, to: sender) {
                effects.messages += rejection.messages
            } else {
                yield(to: ballot)
            }
            if length > log.count { effects.send(.fetch(firstSlot: log.count + 1), to: [sender]) }
        case .reject(let ballot, let promised):
            if ballot == campaign?.ballot { yield(to: promised) }
        case .promise(let ballot, let accepted):
            if campaign?.promised(ballot, by: sender, accepted: accepted) == true { lead(&effects) }
        case .accepted(let ballot, let slot):
            guard let decision = campaign?.accepted(ballot, slot: slot, by: sender) else { break }
            learn(decision, &effects)
            effects.send(.chosen(slot: slot, value: decision.value), to: replicas.filter { $0 != id })
        case .chosen(let slot, let value):
            learn(Decision(value, slot: slot, because: "\(sender) said so"), &effects)
        case .fetch(let firstSlot):
            for place in log.indices.dropFirst(max(firstSlot, 1) - 1).prefix(Self.maxFetchedSlots) {
                effects.send(.chosen(slot: place + 1, value: log[place]), to: [sender])
            }
        }
    }

    private mutating func begin(_ effects: inout PaxosEffects) {
        round += 1
        let ballot = Ballot(round: round, proposer: id)
        campaign = Campaign(ballot, firstSlot: log.count + 1, acceptors: replicas, &effects)
    }

    private mutating func yield(to ballot: Ballot) {
        round = max(round, ballot.round)
        guard ballot.proposer != id else { return }
        campaign = nil
        ticksLeft = rivalry == .duels ? 0 : Timing.timeout + rivalry.backoff(afterDefeats: 2, using: &random)
    }

    private mutating func lead(_ effects: inout PaxosEffects) {
        guard let inherited = campaign?.inherited else { return }
        effects.notes.append("leads: phase 1 is done for all slots")
        (nextSlot, ticksLeft) = (max(log.count, inherited.keys.max() ?? 0) + 1, Timing.resend)
        for slot in log.count + 1..<nextSlot {
            campaign?.propose(inherited[slot]?.value ?? Self.noOp, slot: slot, &effects)
        }
    }

    private mutating func proposePending(_ effects: inout PaxosEffects) {
        for command in pending {
            guard let open = campaign?.open, open.count < Self.maxOpenSlots else { return }
            if open.contains(where: { $0.proposal.value == command }) { continue }
            campaign?.propose(command, slot: nextSlot, &effects)
            nextSlot += 1
        }
    }

    private mutating func learn(_ decision: Decision, _ effects: inout PaxosEffects) {
        guard decision.slot > log.count else { return }
        ahead[decision.slot] = decision
        pending.removeAll { $0 == decision.value }
        while let next = ahead.removeValue(forKey: log.count + 1) {
            log.append(next.value)
            effects.records.append(.chosen(slot: next.slot, value: next.value))
            effects.decisions.append(next)
        }
    }
}
