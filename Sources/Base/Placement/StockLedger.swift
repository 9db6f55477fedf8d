/// Records who may sell the units of one product: what each holder has supplied, and what it has given to each other holder.
///
/// Only the giver raises a transfer, in the transaction that removes the units from its available stock. A holder can
/// therefore sell its share even if its view of the others is stale. This is the escrow method (O'Neil, TODS 1986).
///
/// The name of a holder must not contain `>`. Sums stop at the limits of `Int64`.
public struct StockLedger: Sendable, Equatable {
    /// The supply of each holder under its name, and the cumulative transfers under `gift(from:to:)`.
    public var entries: [String: Int64]

    public init(entries: [String: Int64] = [:]) {
        self.entries = entries
    }

    /// Returns the name of the entry that counts the transfers from one holder to another.
    public static func gift(from giver: String, to taker: String) -> String { "\(giver)>\(taker)" }

    /// Returns the holder that writes an entry.
    public static func author(of entry: String) -> String { String(entry.prefix { $0 != ">" }) }

    /// The units that all holders together have supplied.
    public var supply: Int64 {
        Int64(clamping: entries.reduce(Int128.zero) { $1.key.contains(">") ? $0 : $0 + Int128($1.value) })
    }

    /// Returns the total of all transfers from one holder to another.
    public func given(by giver: String, to taker: String) -> Int64 { entries[Self.gift(from: giver, to: taker)] ?? 0 }

    /// Raises the total of the transfers from one holder to another. A late or duplicated total changes nothing.
    ///
    /// - Returns: the units that are new.
    @discardableResult
    public mutating func record(total: Int64, from giver: String, to taker: String) -> Int64 {
        let known = max(0, given(by: giver, to: taker))
        guard total > known else { return 0 }
        entries[Self.gift(from: giver, to: taker)] = total
        return total - known
    }

    /// Returns the units that a holder has available, has reserved and has sold.
    public func share(of holder: String) -> Int64 {
        var share = Int128(entries[holder] ?? 0)
        for (entry, units) in entries {
            if entry.hasPrefix(holder + ">") { share -= Int128(units) }
            if entry.hasSuffix(">" + holder) { share += Int128(units) }
        }
        return Int64(clamping: share)
    }

    /// Returns how many of its `available` units a holder gives to a peer that has `theirs`, and lacks `wanted` for an order.
    /// No argument may be negative.
    public static func units(toGive available: Int64, to theirs: Int64, wanted: Int64, isLeaving: Bool) -> Int64 {
        if isLeaving { return available }
        // Small differences are not rebalanced, or units would always be in transit.
        let levelling = theirs < available - theirs ? (available - theirs) / 2 : 0
        return min(available, max(wanted, levelling))
    }
}
