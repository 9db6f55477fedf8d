/// An order with the details that its events and its replicated copies do not have.
struct OrderRecord: Codable, Sendable {
    var order: Order
    var address: Address?
    /// The trace in which its saga began. Only an order with an address has one.
    var traceID: String?
    var refund: Refund?
    /// Set only for the merchant.
    var buyer: Buyer?

    /// The account that placed an order. A deleted one has only its ID.
    struct Buyer: Codable, Sendable {
        let id: String
        let name: String?
        let email: String?
    }

    /// The status for people, which distinguishes refunds from other cancellations.
    var statusText: String { refund.map { $0.status == .done ? "refunded" : "refunding" } ?? order.status.rawValue }
}
