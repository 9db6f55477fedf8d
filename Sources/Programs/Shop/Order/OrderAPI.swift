import ApusApp
import ApusSecurity

/// The inputs and outputs of the order service's API. Coding keys are in alphabetical order, which saves the encoder from sorting them.
enum OrderAPI {
    /// The number of orders on a page, unless the request has a `limit`.
    static let defaultPage: Int = 20

    struct Listing: Codable, Sendable {
        var limit: Int?
        /// The `nextCursor` of the previous page.
        var cursor: String?
    }

    struct Lookup: Codable, Sendable {
        let id: String
        /// How long to delay the response while the order is pending.
        var waitMilliseconds: Int?

        enum CodingKeys: String, CodingKey {
            case id
            case waitMilliseconds = "wait_ms"
        }
    }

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
        /// Null on the last page.
        @Nullable var nextCursor: String?

        enum CodingKeys: String, CodingKey {
            case nextCursor = "next_cursor"
            case orders
        }
    }
}

struct OrderRequest: Codable, Sendable {
    /// Optional if the total is 0.
    var cardNumber: String?
    /// The total that the buyer saw, in minor units.
    var expectedTotal: Int64?
    var address: Address?
    /// The header `Idempotency-Key`.
    var key: String?
    /// The header `If-Match`, with the entity tag of the cart that the buyer saw.
    var ifMatch: String?

    enum CodingKeys: String, CodingKey {
        case address
        case cardNumber = "card_number"
        case expectedTotal = "expected_total"
        case key = "idempotency_key"
        case ifMatch = "if_match"
    }
}

extension Int {
    /// Returns the value of a request's parameter, or throws `Problem` 400 if it is out of range.
    func checked(_ name: String, in range: ClosedRange<Int>) throws -> Int {
        if range.contains(self) { return self }
        throw Problem.badRequest(
            "\"\(name)\" must be a whole number from \(range.lowerBound) to \(range.upperBound).", field: name)
    }
}
