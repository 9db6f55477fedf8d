import ApusApp
import ApusSecurity

/// The bodies of the order service's routes. Coding keys are in alphabetical order, which saves the encoder from sorting them.
enum OrderAPI {
    /// The current state of an order. It has the steps in `GET /orders/{id}`, but not in `GET /orders`.
    struct OrderResponse: Codable, Sendable {
        let id: String
        let status: Order.Status
        let reason: String?
        let total: Int64
        let currency: String
        let lines: [OrderLine]
        let createdAt: String
        var steps: [OrderStep]?
        let queue: QueueEstimate.Place?
        let address: Address?
        let refund: Refund?
        let traceID: String?
        let buyer: OrderRecord.Buyer?
        /// The order's home site, if the shop has sites.
        var site: String?

        enum CodingKeys: String, CodingKey {
            case address, buyer
            case createdAt = "created_at"
            case currency, id, lines, queue, reason, refund, site, status, steps, total
            case traceID = "trace_id"
        }

        init(_ record: OrderRecord, steps: [OrderStep]? = nil, queue: QueueEstimate.Place? = nil, site: String? = nil) {
            let order: Order = record.order
            (id, status, total, currency, lines) = (order.id, order.status, order.total, order.currency, order.lines)
            (address, refund, traceID, buyer) = (record.address, record.refund, record.traceID, record.buyer)
            (self.steps, self.queue, self.site) = (steps, queue, site)
            reason = order.status == .cancelled ? order.reason : nil
            createdAt = WallClock.text(milliseconds: order.createdAt)
        }
    }

    struct ListResponse: Codable, Sendable {
        let orders: [OrderResponse]
        /// Null on the last page, and not absent.
        let nextCursor: String?

        enum CodingKeys: String, CodingKey {
            case nextCursor = "next_cursor"
            case orders
        }

        func encode(to encoder: any Encoder) throws {
            var container = encoder.container(keyedBy: CodingKeys.self)
            try container.encode(nextCursor, forKey: .nextCursor)
            try container.encode(orders, forKey: .orders)
        }
    }
}

struct OrderRequest: Codable, Sendable {
    /// Optional if the total is 0.
    let cardNumber: String?
    /// The total that the buyer saw, in minor units.
    let expectedTotal: Int64?
    let address: Address?

    enum CodingKeys: String, CodingKey {
        case address
        case cardNumber = "card_number"
        case expectedTotal = "expected_total"
    }
}
