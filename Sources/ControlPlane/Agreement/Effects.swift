/// The actions that a node must take after one input, in this order:
///
/// 1. append `records` to its log, and sync it;
/// 2. act on `decisions`;
/// 3. send `messages`.
///
/// Every vote, promise and decision that a message carries is in `records` or was written before. A driver that sends first,
/// or gives the node its next input before the sync, breaks the protocol at the next crash. A crash between any two of these
/// steps, or after some of the records or messages, is harmless.
public struct Effects<Message: Sendable, Record: Sendable>: Sendable {
    public var records: [Record] = []
    public var decisions: [Decision] = []
    public var messages: [(to: Peer, message: Message)] = []
    /// Human-readable explanations of these effects.
    public var notes: [String] = []

    public init() {}

    mutating func send(_ message: Message, to peers: some Sequence<Peer>) {
        messages += peers.map { ($0, message) }
    }
}

/// A value that a node has learned to be final.
public struct Decision: Hashable, Sendable {
    /// The position in a log, from 1; or 0 if there is only one decision.
    public let slot: Int
    public let value: String
    /// A human-readable explanation of how the node knows.
    public let reason: String

    public init(_ value: String, slot: Int = 0, because reason: String) {
        self.slot = slot
        self.value = value
        self.reason = reason
    }
}

/// How long nodes wait, in ticks.
package enum Timing {
    /// The interval at which a request without a response is resent.
    package static let resend = 4
    /// A node that has not responded for this long is presumed dead.
    package static let timeout = 20
    /// A live node responds within `timeout`, by the fourth request at the latest, if no message takes longer than this
    /// and no link loses two consecutive messages of one kind. Only three-phase commit depends on it.
    package static let maxTimelyDelay = (timeout - 3 * resend - 1) / 2
}

/// A request to several nodes, and those that have not responded yet.
struct Poll: Sendable {
    private(set) var silent: [Peer]
    private(set) var answers = 0
    private var age = 0

    init(_ peers: [Peer]) {
        silent = peers
    }

    var hasTimedOut: Bool { age >= Timing.timeout }

    /// Returns false for a duplicate response, or one from a node that was not asked.
    @discardableResult mutating func recordResponse(by peer: Peer) -> Bool {
        guard let place = silent.firstIndex(of: peer) else { return false }
        silent.remove(at: place)
        answers += 1
        return true
    }

    /// Returns the nodes to which the request must be resent now.
    mutating func tick() -> [Peer] {
        age += 1
        return age.isMultiple(of: Timing.resend) ? silent : []
    }
}
