import ApusApp

/// The merchant's methods for orders. Any partition serves them for all orders.
enum OrderAdminRPC {
    /// The values are as `OrderFilter` parses them, and an empty one is absent.
    struct Search: Codable, Sendable {
        var buyer: String?
        var status: String?
        var from: String?
        var to: String?
        var cursor: String?
        var limit: Int?
    }

    struct RefundRequest: Codable, Sendable {
        let id: String
        var reason: String?
        /// False leaves the units sold, as for damaged goods. By default they go on sale again.
        var restock: Bool?
    }

    static let list: RPCMethod<Search, OrderAPI.ListResponse> = RPCMethod(
        "shop.OrderAdmin.List", .safe, rest: "GET /admin/orders")
    static let show: RPCMethod<String, OrderAPI.OrderResponse> = RPCMethod(
        "shop.OrderAdmin.Show", .safe, rest: "GET /admin/orders/{id}")
    /// Its status is 200 if the order already has a refund.
    static let refund: RPCMethod<RefundRequest, Reply<OrderAPI.OrderResponse>> = RPCMethod(
        "shop.OrderAdmin.Refund", .idempotent, rest: "POST /admin/orders/{id}/refund", status: .accepted, .ok)
}
