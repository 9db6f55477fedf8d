/// A value that replicas change without coordination. Merges give the same result in any order, even if repeated.
///
/// ```swift
/// var (here, there) = (ORSet<String>(), ORSet<String>())
/// here.insert("mug", at: berlin)
/// there.insert("pen", at: lisbon)
/// here.merge(there)  // mug and pen
/// ```
///
/// A delta is a value of the same type, and merges like any other. A type of your own is a view of a `DotStore`.
public protocol CRDT: Hashable, Sendable {
    associatedtype Payload: CRDTElement

    /// Identifies the type in its encoding, so that bytes of another type are rejected. Never change it once stored.
    static var typeName: String { get }

    var dots: DotStore<Payload> { get set }

    /// The value before any change.
    init()
}

extension CRDT {
    /// Merges a whole value or a delta. This is commutative, associative and idempotent.
    public mutating func merge(_ other: Self) { dots.merge(other.dots) }

    public func merging(_ other: Self) -> Self {
        var result = self
        result.merge(other)
        return result
    }

    /// Returns the changes since `old`, an earlier state of this value. Merging them into `old` gives this value.
    package func delta(since old: Self) -> Self {
        var delta = Self()
        delta.dots = dots.delta(since: old.dots)
        return delta
    }

    /// Undoes every change that has arrived here. Concurrent ones stay.
    public mutating func clear() { dots.remove() }

    /// Whether no change is alive: there was none, or all were removed.
    public var isEmpty: Bool { dots.alive.isEmpty }

    /// Drops what is known about retired replicas that have no change alive. A value with nothing else becomes `Self()`.
    ///
    /// This is safe once they never write again, every replica has merged this state, and no older state or delta can
    /// arrive. One that does arrive resurrects removed elements.
    public mutating func forget(retired isRetired: (ReplicaID) -> Bool) { dots.forget(isRetired) }
}
