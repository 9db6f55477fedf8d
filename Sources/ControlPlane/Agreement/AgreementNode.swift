/// One node of a protocol by which several agree: a value that turns messages and ticks into `Effects`.
///
/// A node is made from the records that it wrote in its earlier lives, and knows nothing else after a crash. Messages may be
/// lost, doubled, delayed and reordered, but not altered.
public protocol AgreementNode<Message, Record>: Sendable {
    associatedtype Message: AgreementMessage
    associatedtype Record: Sendable, CustomStringConvertible

    /// The first input of each life. Its effects repeat the decisions of earlier lives.
    mutating func start() -> Effects<Message, Record>

    mutating func receive(_ message: Message, from sender: Peer) -> Effects<Message, Record>

    /// One unit of time has passed; see `Timing`.
    mutating func tick() -> Effects<Message, Record>

    /// What the node is waiting for, or where it stands, for a person.
    var situation: String { get }
}

/// What one node says to another.
public protocol AgreementMessage: Sendable, CustomStringConvertible {
    /// One word, without the contents: "prepare". Faults are aimed at it.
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

    /// `prefix` with the numbers from 1 to `count`.
    public static func numbered(_ prefix: String, _ count: Int) -> [Peer] {
        (0..<max(count, 0)).map { Peer("\(prefix)\($0 + 1)") }
    }

    public static func < (left: Peer, right: Peer) -> Bool { left.description < right.description }
}

extension Sequence<Peer> {
    /// "p1, p2", in the order of the names.
    public var listed: String { sorted().map(\.description).joined(separator: ", ") }
}
