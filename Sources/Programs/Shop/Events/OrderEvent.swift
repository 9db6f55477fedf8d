import ApusApp
import ApusObservability

/// An event of an order, as JSON in the topic `orders`. Other programs read it, so fields may only be added.
struct OrderEvent: Codable, Sendable, Equatable {
    enum Kind: String, Codable, Sendable {
        case placed, confirmed, cancelled
    }

    static let event: Event<OrderEvent> = Event("orders")

    let kind: Kind
    let orderID: String
    let userID: String
    /// Milliseconds since 1970.
    let time: Int64
    let total: Int64
    let currency: String
    /// Only present in a `placed` event.
    var lines: [OrderLine]?
    /// Whether the order has a delivery address. Only present in a `placed` event; without it, the order service is asked.
    var hasAddress: Bool?
    /// Only present in a `cancelled` event.
    var reason: String?
    /// True if a refund has cancelled the order, and absent otherwise.
    var refund: Bool?
    /// The parent span of its mail, or nil for the active span. It is sent in a header, not in the JSON.
    var trace: TraceContext?

    enum CodingKeys: String, CodingKey {
        case currency
        case kind = "event"
        case hasAddress = "has_address"
        case lines
        case orderID = "order_id"
        case reason
        case refund
        case time = "time_ms"
        case total
        case userID = "user_id"
    }

    var isRefund: Bool { refund == true }

    var orderKey: OrderRPC.OrderKey { OrderRPC.OrderKey(orderID: orderID, userID: userID) }

    /// The ID of its message and its mail, which stays the same when the event is published again.
    var id: String { orderID + "." + kind.rawValue }
}

extension OrderEvent {
    init(placing new: OrderStore.NewOrder) {
        let order: Order = new.order
        self.init(
            kind: .placed, orderID: order.id, userID: order.userID, time: order.createdAt, total: order.total,
            currency: order.currency, lines: order.lines, hasAddress: new.hasAddress, trace: new.trace)
    }
}
