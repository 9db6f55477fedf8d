/// A value that replicas change without asking each other, and that merges to the same result in any order, any number of times.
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

    /// Names the type in its encoding, so that bytes of another type are refused. Never changed once it has been stored.
    static var typeName: String { get }

    var dots: DotStore<Payload> { get set }

    /// The value before any change.
    init()
}

extension CRDT {
    /// Takes in a whole value or a delta: commutative, associative and idempotent.
    public mutating func merge(_ other: Self) { dots.merge(other.dots) }

    public func merging(_ other: Self) -> Self {
        var result = self
        result.merge(other)
        return result
    }

    /// What has changed since `old`, an earlier state of this value: merged into `old`, it gives this.
    public func delta(since old: Self) -> Self {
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
    /// Safe once they never write again, every replica has merged this state, and no older state or delta can arrive. One that
    /// does arrive brings back what was removed.
    public mutating func forget(retired isRetired: (ReplicaID) -> Bool) { dots.forget(isRetired) }
}
