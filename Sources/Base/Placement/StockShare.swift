/// One holder's share of a stock that several sell from without asking each other: sites, or instances with a database each.
///
/// A holder reserves only out of its own share, so no piece is sold twice, whatever the network does. Pieces move by a `Transfer`
/// that says how many were given in all, so one that is lost, doubled or late does no harm. Store the share before you send one.
///
/// The escrow method (O'Neil, TODS 1986), as a bounded counter (Balegas et al., SRDS 2015).
@available(*, deprecated, message: "Use StockLedger, or StockPool for partitions.")
public struct StockShare<Holder: Hashable & Codable & Sendable>: Hashable, Codable, Sendable {
    /// All that `giver` has ever given to `taker`.
    public struct Transfer: Hashable, Codable, Sendable {
        public let giver: Holder
        public let taker: Holder
        public let total: UInt64
    }

    public let holder: Holder
    /// Pieces that this holder may reserve or give away.
    public private(set) var available: UInt64
    public private(set) var reserved: UInt64 = 0
    public private(set) var sold: UInt64 = 0
    private var given: [Holder: UInt64] = [:]
    private var taken: [Holder: UInt64] = [:]

    /// - Parameter pieces: its part of the stock at the beginning; all parts together are at most 2^40.
    public init(of holder: Holder, pieces: UInt64) {
        (self.holder, available) = (holder, pieces)
    }

    /// - Returns: false, with nothing changed, when the share is too small: ask other holders to `give`.
    public mutating func reserve(_ pieces: UInt64) -> Bool {
        guard pieces <= available else { return false }
        (available, reserved) = (available - pieces, reserved + pieces)
        return true
    }

    /// Sells reserved pieces, or makes them available again.
    ///
    /// - Returns: false, with nothing changed, when fewer are reserved.
    public mutating func settle(_ pieces: UInt64, isSold: Bool) -> Bool {
        guard pieces <= reserved else { return false }
        reserved -= pieces
        if isSold { sold += pieces } else { available += pieces }
        return true
    }

    /// Answers a holder that is short of `wanted` pieces: with half of this share, so that it need not ask again soon, or with as
    /// much of `wanted` as there is if that is more.
    ///
    /// - Parameter received: the taker's `received(from:)` of this holder. While pieces are on their way, they are sent again and
    ///   no more are given; so the request may be repeated.
    public mutating func give(to taker: Holder, wanted: UInt64, received: UInt64) -> Transfer {
        if taker != holder, received >= given[taker] ?? 0 {
            let pieces = min(available, max(wanted, available / 2))
            available -= pieces
            given[taker, default: 0] += pieces
        }
        return Transfer(giver: holder, taker: taker, total: given[taker] ?? 0)
    }

    /// All that has arrived from `giver`.
    public func received(from giver: Holder) -> UInt64 { taken[giver] ?? 0 }

    /// Adds what is new in `transfer`; one for another holder changes nothing.
    public mutating func receive(_ transfer: Transfer) {
        let known = received(from: transfer.giver)
        guard transfer.taker == holder, transfer.total > known else { return }
        available += transfer.total - known
        taken[transfer.giver] = transfer.total
    }
}
