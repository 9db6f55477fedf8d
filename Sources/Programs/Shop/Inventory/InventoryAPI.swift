import ApusApp
import ApusSecurity

enum InventoryAPI {
    typealias ProductList = ProductPage<Product>

    /// The stock counters of a product, and the number of orders that wait for its units.
    struct Stock: Codable, Hashable, Sendable {
        let id: String
        let name: String
        let available: Int64
        let reserved: Int64
        let sold: Int64
        let waiting: Int64
    }

    struct Restock: Codable, Hashable, Sendable {
        let productID: String
        let available: Int64
    }

    struct ReserveRequest: Codable, Hashable, Sendable {
        let orderID: String
        let lines: [Reservation.Line]

        enum CodingKeys: String, CodingKey {
            case orderID = "order_id"
            case lines
        }
    }
}

/// In a response, the end of the lease is in RFC 3339.
extension Reservation: Encodable {
    private enum CodingKeys: String, CodingKey {
        case orderID = "order_id"
        case status, lines
        case expiresAt = "expires_at"
    }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(orderID, forKey: .orderID)
        try container.encode(state, forKey: .status)
        try container.encode(lines, forKey: .lines)
        try container.encodeIfPresent(expiresAt.map { WallClock.text(milliseconds: $0) }, forKey: .expiresAt)
    }
}
