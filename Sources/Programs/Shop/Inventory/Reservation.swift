import ApusApp

struct Reservation: Encodable, Hashable, Sendable {
    enum State: String, Codable, Sendable, SQLBindable, SQLDecodable {
        /// Reserved until it is committed or released.
        case held
        /// Sold. It becomes released if the order is refunded.
        case committed
        /// Only old data has this state, in which the units were returned. The order may still reserve them again.
        case expired
        /// Final, and possibly reached before anything was reserved. Late requests are rejected.
        case released
    }

    enum CodingKeys: String, CodingKey {
        case orderID = "order_id"
        case state = "status"
        case lines
    }

    typealias Line = StockClaim.Line

    let orderID: String
    let state: State
    /// Sorted by product.
    let lines: [Line]

    /// Returns the lines sorted by product. Most orders have one line, which needs no new array.
    static func sorted(_ lines: [Line]) -> [Line] {
        lines.count > 1 ? lines.sorted { $0.productID < $1.productID } : lines
    }
}
