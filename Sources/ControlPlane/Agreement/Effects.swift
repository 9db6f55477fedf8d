/// What a node has to do after one input, in this order:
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
    /// Why the node does this, for a person.
    public var notes: [String] = []

    public init() {}

    mutating func send(_ message: Message, to peers: some Sequence<Peer>) {
        messages += peers.map { ($0, message) }
    }
}

/// What a node has found to be agreed, for good.
public struct Decision: Hashable, Sendable {
    /// 0 where there is only one thing to decide; in a log, the place from 1.
    public let slot: Int
    public let value: String
    /// How the node knows, for a person.
    public let reason: String

    public init(_ value: String, slot: Int = 0, because reason: String) {
        self.slot = slot
        self.value = value
        self.reason = reason
    }
}

/// How long nodes wait, in ticks.
public enum Timing {
    /// A request without an answer is sent again after this long.
    public static let resend = 4
    /// A node that has not answered for this long is taken for dead.
    public static let timeout = 20
    /// A live node answers within `timeout` as long as no message takes longer than this, and no two of a kind in a row are
    /// lost between two nodes: the fourth request, at the latest, gets its answer. Only three-phase commit depends on it.
    public static let maxTimelyDelay = (timeout - 3 * resend - 1) / 2
}

/// A request to several nodes, and who has not answered it yet.
struct Poll: Sendable {
    private(set) var silent: [Peer]
    private(set) var answers = 0
    private var age = 0

    init(_ peers: [Peer]) {
        silent = peers
    }

    var hasTimedOut: Bool { age >= Timing.timeout }

    /// - Returns: false for a doubled answer, and for one from a node that was not asked.
    @discardableResult mutating func answered(by peer: Peer) -> Bool {
        guard let place = silent.firstIndex(of: peer) else { return false }
        silent.remove(at: place)
        answers += 1
        return true
    }

    /// - Returns: whom to ask again now.
    mutating func tick() -> [Peer] {
        age += 1
        return age.isMultiple(of: Timing.resend) ? silent : []
    }
}
