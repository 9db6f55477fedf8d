/// One node of an agreement protocol, as a pure state machine that turns messages and ticks into `Effects`.
///
/// After a crash, a node is rebuilt from the records that it wrote, and knows nothing else. Messages may be lost,
/// duplicated, delayed and reordered, but not altered.
public protocol AgreementNode<Message, Record>: Sendable {
    associatedtype Message: AgreementMessage
    associatedtype Record: Sendable, CustomStringConvertible

    /// The first input after each start. Its effects repeat the decisions from before a restart.
    mutating func start() -> Effects<Message, Record>

    mutating func receive(_ message: Message, from sender: Peer) -> Effects<Message, Record>

    /// One unit of time has passed; see `Timing`.
    mutating func tick() -> Effects<Message, Record>

    /// A human-readable description of the node's state, or of what it waits for.
    var situation: String { get }
}

/// A message between nodes.
public protocol AgreementMessage: Sendable, CustomStringConvertible {
    /// The message type as one word, such as "prepare". `Faults` selects messages by it.
    var kind: String { get }
}

/// The name of a node.
public struct Peer: Hashable, Comparable, Sendable, CustomStringConvertible, ExpressibleByStringLiteral {
    public let description: String

    public init(_ name: String) {
        description = name
    }

    public init(stringLiteral name: String) {
        description = name
    }

    /// Returns the names `prefix` followed by each number from 1 to `count`.
    public static func numbered(_ prefix: String, _ count: Int) -> [Peer] {
        (0..<max(count, 0)).map { Peer("\(prefix)\($0 + 1)") }
    }

    public static func < (left: Peer, right: Peer) -> Bool { left.description < right.description }
}

extension Sequence<Peer> {
    /// The sorted names, such as "p1, p2".
    public var listed: String { sorted().map(\.description).joined(separator: ", ") }
}
