/// A Paxos acceptor. A value is chosen once a majority of acceptors has accepted it in one ballot.
///
/// Lamport, "Paxos Made Simple" (2001), section 2.2. One promise covers all slots (section 3).
package struct PaxosAcceptor: AgreementNode {
    /// The highest ballot that it has promised or accepted.
    package private(set) var promised: Ballot?
    private var accepted: [Int: Proposal] = [:]

    /// - Parameter records: The records that it wrote before a restart, in order.
    package init(records: [PaxosRecord] = []) {
        for record in records { apply(record) }
    }

    package var situation: String {
        guard let promised else { return "has promised nothing" }
        let values = proposals(from: 0).map { "\($0.value) in \($0.ballot)" }.joined(separator: ", ")
        return "promised \(promised), accepted \(values.isEmpty ? "nothing" : values)"
    }

    package mutating func start() -> PaxosEffects { PaxosEffects() }

    package mutating func tick() -> PaxosEffects { PaxosEffects() }

    package mutating func receive(_ message: PaxosMessage, from sender: Peer) -> PaxosEffects {
        var effects = PaxosEffects()
        switch message {
        case .prepare(let ballot, let firstSlot):
            if let rejection = rejection(of: ballot, to: sender) { return rejection }
            if promised != ballot { write(.promised(ballot), &effects) }
            effects.send(.promise(ballot, accepted: proposals(from: firstSlot)), to: [sender])
        case .accept(let proposal):
            if let rejection = rejection(of: proposal.ballot, to: sender) { return rejection }
            if accepted[proposal.slot] != proposal { write(.accepted(proposal), &effects) }
            effects.send(.accepted(proposal.ballot, slot: proposal.slot), to: [sender])
        default:
            break
        }
        return effects
    }

    func rejection(of ballot: Ballot, to sender: Peer) -> PaxosEffects? {
        guard let promised, ballot < promised else { return nil }
        var effects = PaxosEffects()
        effects.send(.reject(ballot, promised: promised), to: [sender])
        return effects
    }

    private func proposals(from firstSlot: Int) -> [Proposal] {
        accepted.values.filter { $0.slot >= firstSlot }.sorted { $0.slot < $1.slot }
    }

    private mutating func write(_ record: PaxosRecord, _ effects: inout PaxosEffects) {
        apply(record)
        effects.records.append(record)
    }

    private mutating func apply(_ record: PaxosRecord) {
        switch record {
        case .promised(let ballot): promised = ballot
        case .accepted(let proposal): (promised, accepted[proposal.slot]) = (proposal.ballot, proposal)
        case .began, .chosen: break
        }
    }
}
