import ApusApp

struct Reservation: Hashable, Sendable {
    enum State: String, Codable, Sendable, SQLBindable, SQLDecodable {
        /// Reserved until the lease ends, if there is one. It can become committed, released or expired.
        case held
        /// Sold. It becomes released if the order is compensated or refunded.
        case committed
        /// The lease ended and the units were returned. It can become released, or held or committed if stock is left.
        case expired
        /// Final, and possibly reached before anything was reserved. Late requests are rejected.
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
