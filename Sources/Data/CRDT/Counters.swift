/// A counter that only grows. It keeps one total for each replica.
public struct GCounter: CRDT {
    public static var typeName: String { "GCounter" }

    public var dots = DotStore<UInt64>()

    public init() {}

    /// Stops at `UInt64.max`.
    public var value: UInt64 { clampedSum(dots.alive.values) }

    public mutating func increment(by amount: UInt64 = 1, at replica: ReplicaID) {
        dots.replaceTotals(of: { $0 == replica }, plus: amount, at: replica)
    }

    /// Takes over the totals of retired replicas, so that `forget` can drop them.
    ///
    /// Only one replica may inherit from each, and only once it has their last change, or they are counted twice.
    public mutating func inherit(from isRetired: (ReplicaID) -> Bool, at heir: ReplicaID) {
        dots.replaceTotals(of: { $0 == heir || isRetired($0) }, plus: 0, at: heir)
    }
}

/// A counter that goes up and down. It keeps one total for each replica.
///
/// An `add` that is concurrent with `clear` brings back the whole total of its replica; `ORCounter` is exact there.
public struct PNCounter: CRDT {
    public static var typeName: String { "PNCounter" }

    public var dots = DotStore<Int64>()

    public init() {}

    /// Stops at the ends of `Int64`, as does the total of each replica.
    public var value: Int64 { clampedSum(dots.alive.values) }

    public mutating func add(_ amount: Int64, at replica: ReplicaID) {
        dots.replaceTotals(of: { $0 == replica }, plus: amount, at: replica)
    }

    /// Takes over the totals of retired replicas, under the conditions of `GCounter.inherit`.
    public mutating func inherit(from isRetired: (ReplicaID) -> Bool, at heir: ReplicaID) {
        dots.replaceTotals(of: { $0 == heir || isRetired($0) }, plus: 0, at: heir)
    }
}

/// A counter whose `clear` removes exactly the additions that it has seen. It stores every addition until then.
public struct ORCounter: CRDT {
    public static var typeName: String { "ORCounter" }

    public var dots = DotStore<Int64>()

    public init() {}

    /// Stops at the ends of `Int64`.
    public var value: Int64 { clampedSum(dots.alive.values) }

    public mutating func add(_ amount: Int64, at replica: ReplicaID) { dots.add(amount, at: replica) }
}

extension DotStore where Payload: FixedWidthInteger {
    fileprivate mutating func replaceTotals(
        of isTaken: (ReplicaID) -> Bool, plus amount: Payload, at replica: ReplicaID
    ) {
        add(clampedSum(take(of: isTaken) + [amount]), at: replica)
    }
}

/// Sums in 128 bits before clamping, so that the order of the terms does not matter.
private func clampedSum<Number: FixedWidthInteger>(_ terms: some Sequence<Number>) -> Number {
    Number(clamping: terms.reduce(Int128(0)) { $0 + Int128($1) })
}
