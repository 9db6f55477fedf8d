import ApusApp

/// The responses of the order service as its clients decode them. `OrderView` writes them.
enum OrderAPI {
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

        enum CodingKeys: String, CodingKey {
            case id, status, reason, total, currency, lines, steps, queue, address, refund, buyer
            case createdAt = "created_at"
            case traceID = "trace_id"
        }
    }

    struct ListResponse: Codable, Sendable {
        let orders: [OrderResponse]
        let nextCursor: String?

        enum CodingKeys: String, CodingKey {
            case orders
            case nextCursor = "next_cursor"
        }
    }
}
