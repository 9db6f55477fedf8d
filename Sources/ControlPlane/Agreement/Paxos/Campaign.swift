import ApusPrimitives

/// One ballot of a proposer: phase 1 for all slots from `firstSlot` on, then phase 2 for each of them.
struct Campaign: Sendable {
    let ballot: Ballot
    private let firstSlot: Int
    private let acceptors: [Peer]
    private var promises: Poll
    /// For each slot, the proposal of the highest ballot that a promise has named: it may have been chosen.
    private(set) var inherited: [Int: Proposal] = [:]
    private(set) var open: [(proposal: Proposal, poll: Poll)] = []

    init(_ ballot: Ballot, firstSlot: Int, acceptors: [Peer], _ effects: inout PaxosEffects) {
        (self.ballot, self.firstSlot, self.acceptors) = (ballot, firstSlot, acceptors)
        promises = Poll(acceptors)
        effects.records.append(.began(ballot))
        effects.send(.prepare(ballot, firstSlot: firstSlot), to: acceptors)
    }

    private var majority: Int { acceptors.count / 2 + 1 }

    var isPrepared: Bool { promises.answers >= majority }

    var situation: String {
        guard let (what, poll) = isPrepared ? open.first.map({ ("acceptances", $0.poll) }) : ("promises", promises)
        else { return "leads in ballot \(ballot)" }
        return
            "has \(poll.answers) of the \(majority) \(what) that ballot \(ballot) needs; none from \(poll.silent.listed)"
    }

    /// - Returns: whether this promise completes the majority.
    mutating func promised(_ ballot: Ballot, by sender: Peer, accepted: [Proposal]) -> Bool {
        guard ballot == self.ballot, !isPrepared, promises.recordResponse(by: sender) else { return false }
        for proposal in accepted where inherited[proposal.slot].map({ $0.ballot < proposal.ballot }) ?? true {
            inherited[proposal.slot] = proposal
        }
        return isPrepared
    }

    /// Call it only after phase 1, and once for each slot.
    mutating func propose(_ value: String, slot: Int, _ effects: inout PaxosEffects) {
        let proposal = Proposal(ballot: ballot, slot: slot, value: value)
        open.append((proposal, Poll(acceptors)))
        effects.send(.accept(proposal), to: acceptors)
    }

    /// Returns the decision if this response completes a majority.
    mutating func accepted(_ ballot: Ballot, slot: Int, by sender: Peer) -> Decision? {
        guard ballot == self.ballot, let place = open.firstIndex(where: { $0.proposal.slot == slot }) else {
            return nil
        }
        open[place].poll.recordResponse(by: sender)
        guard open[place].poll.answers >= majority else { return nil }
        let (proposal, poll) = open.remove(at: place)
        let voters = acceptors.filter { !poll.silent.contains($0) }
        return Decision(proposal.value, slot: slot, because: "a majority (\(voters.listed)) accepted it in \(ballot)")
    }

    mutating func tick(_ effects: inout PaxosEffects) {
        if !isPrepared { effects.send(.prepare(ballot, firstSlot: firstSlot), to: promises.tick()) }
        for place in open.indices { effects.send(.accept(open[place].proposal), to: open[place].poll.tick()) }
    }
}

/// A proposer's strategy when a higher ballot preempts its own.
public enum Rivalry: Sendable {
    /// It waits for a random time, so that the other can finish.
    case backsOff
    /// It starts a higher ballot immediately. This is safe, but two such proposers can livelock.
    case duels

    static let maxDoublings = 5

    /// Returns the backoff, in ticks.
    func backoff(afterDefeats defeats: Int, using random: inout SeededRandom) -> Int {
        self == .duels ? 0 : Int.random(in: 1...Timing.resend << min(defeats, Self.maxDoublings), using: &random)
    }
}

extension [PaxosRecord] {
    /// The highest round that the proposer has used, or 0.
    var lastRound: Int {
        for case .began(let ballot) in reversed() { return ballot.round }
        return 0
    }
}
