import ApusApp

/// Stock that is set aside for one order.
struct Reservation: Hashable, Sendable {
    enum State: String, Codable, Sendable, SQLBindable, SQLDecodable {
        /// Set aside, until the lease ends if there is one. → committed, released, expired.
        case held
        /// Sold. → released, when the order is undone after all.
        case committed
        /// The lease ended and the stock went back. → held or committed, if the stock is still there; released.
        case expired
        /// Undone for good, possibly before it was made: whatever arrives late is refused.
        case released
    }

    typealias Line = StockClaim.Line

    let orderID: String
    let state: State
    /// Sorted by product.
    let lines: [Line]
    /// When the lease ends, in milliseconds since 1970; nil unless held on a lease.
    let expiresAt: Int64?

    /// Returns the lines sorted by product. Most orders have one line, which needs no new array.
    static func sorted(_ lines: [Line]) -> [Line] {
        lines.count > 1 ? lines.sorted { $0.productID < $1.productID } : lines
    }
}
