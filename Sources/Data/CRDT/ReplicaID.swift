/// Who makes changes. No two writers may ever share one, and a writer that has lost state must take a new one: it would
/// otherwise give new changes the names of old ones, and the others would drop them as already seen.
public struct ReplicaID: RawRepresentable, Hashable, Comparable, Sendable {
    public let rawValue: UInt64

    public init(rawValue: UInt64) { self.rawValue = rawValue }

    public static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}

/// The name of one change: its replica, and how many that had made before in the same value.
struct Dot: Hashable, Comparable, Sendable {
    let replica: ReplicaID
    let counter: UInt64

    static func < (left: Self, right: Self) -> Bool { (left.replica, left.counter) < (right.replica, right.counter) }
}
