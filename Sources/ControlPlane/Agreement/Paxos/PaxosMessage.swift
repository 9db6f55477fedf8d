/// Identifies an attempt to get a value chosen. It is unique, because its proposer never uses a round twice.
package struct Ballot: Hashable, Comparable, Sendable, CustomStringConvertible {
    package let round: Int
    package let proposer: Peer

    package init(round: Int, proposer: Peer) {
        self.round = round
        self.proposer = proposer
    }

    package static func < (left: Ballot, right: Ballot) -> Bool {
        (left.round, left.proposer) < (right.round, right.proposer)
    }

    package var description: String { "\(round).\(proposer)" }
}

/// A value that is put forward in a ballot.
package struct Proposal: Hashable, Sendable, CustomStringConvertible {
    package let ballot: Ballot
    /// The position in the log, as in `Decision.slot`.
    package let slot: Int
    package let value: String

    package init(ballot: Ballot, slot: Int = 0, value: String) {
        self.ballot = ballot
        self.slot = slot
        self.value = value
    }

    package var description: String { "\(ballot)\(mark(of: slot)) \(value)" }
}

private func mark(of slot: Int) -> String { slot == 0 ? "" : " #\(slot)" }

/// The messages of Paxos. The last three are used only by Multi-Paxos.
package enum PaxosMessage: Hashable, AgreementMessage {
    /// Phase 1a, for all slots from this one on.
    case prepare(Ballot, firstSlot: Int)
    /// Phase 1b: the sender will accept no lower ballot, and reports its last accepted proposal for each slot.
    case promise(Ballot, accepted: [Proposal])
    /// Phase 2a.
    case accept(Proposal)
    /// Phase 2b.
    case accepted(Ballot, slot: Int)
    case reject(Ballot, promised: Ballot)
    case chosen(slot: Int, value: String)
    /// The leader is alive, and knows the first `length` slots.
    case heartbeat(Ballot, length: Int)
    case fetch(firstSlot: Int)

    package var kind: String {
        switch self {
        case .prepare: "prepare"
        case .promise: "promise"
        case .accept: "accept"
        case .accepted: "accepted"
        case .reject: "reject"
        case .chosen: "chosen"
        case .heartbeat: "heartbeat"
        case .fetch: "fetch"
        }
    }

    package var description: String {
        switch self {
        case .prepare(let ballot, _), .heartbeat(let ballot, _): "\(kind) \(ballot)"
        case .promise(let ballot, let accepted):
            "promise \(ballot)" + accepted.map { ", has\(mark(of: $0.slot)) \($0.value) from \($0.ballot)" }.joined()
        case .accept(let proposal): "accept \(proposal)"
        case .accepted(let ballot, let slot): "accepted \(ballot)\(mark(of: slot))"
        case .reject(let ballot, let promised): "reject \(ballot) < \(promised)"
        case .chosen(let slot, let value): "chosen\(mark(of: slot)) \(value)"
        case .fetch(let slot): "fetch from\(mark(of: slot))"
        }
    }
}

/// A record that a Paxos node stores on disk.
package enum PaxosRecord: Hashable, Sendable, CustomStringConvertible {
    /// The proposer has used this ballot.
    case began(Ballot)
    case promised(Ballot)
    /// Also a promise of its ballot.
    case accepted(Proposal)
    case chosen(slot: Int, value: String)

    package var description: String {
        switch self {
        case .began(let ballot): "ballot \(ballot)"
        case .promised(let ballot): "promised \(ballot)"
        case .accepted(let proposal): "accepted \(proposal)"
        case .chosen(let slot, let value): "chosen\(mark(of: slot)) \(value)"
        }
    }
}

package typealias PaxosEffects = Effects<PaxosMessage, PaxosRecord>
