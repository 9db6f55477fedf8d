import ApusApp

enum OrderRPC {
    struct OrderKey: Codable, Hashable, Sendable, UserKeyed {
        let orderID: String
        let userID: String

        var userKey: String { userID }
    }

    /// The maximum number of orders that `recent` and `overdue` return.
    static let maxRecent: Int = 50

    // MARK: For buyers

    static let place: RPCMethod<OrderRequest, Reply<OrderAPI.OrderResponse>> = RPCMethod(
        "shop.Orders.Place", rest: "POST /orders", status: .created, .ok,
        headers: [IdempotencyKey.headerName: "idempotency_key", "If-Match": "if_match"], responseHeaders: ["Location"])
    static let list: RPCMethod<OrderAPI.Listing, OrderAPI.ListResponse> = RPCMethod(
        "shop.Orders.List", .safe, rest: "GET /orders")
    static let show: RPCMethod<OrderAPI.Lookup, OrderAPI.OrderResponse> = RPCMethod(
        "shop.Orders.Show", .safe, rest: "GET /orders/{id}")

    // MARK: For peers, at the buyer's partition

    static let steps: RPCMethod<OrderKey, [OrderStep]> = RPCMethod("shop.Orders.Steps", .safe)
    /// Returns false if the order already has a refund.
    static let refund: RPCMethod<Refund.Request, Bool> = RPCMethod("shop.Orders.Refund", .idempotent)
    /// Erases the personal data of a deleted user. It fails with 409 while the user has an open order.
    static let forget: RPCMethod<Buyer, NoContent> = RPCMethod("shop.Orders.Forget", .idempotent)

    // MARK: For peers, about the orders of one partition

    static let search: RPCMethod<OrderFilter, OrderBatch> = RPCMethod("shop.Orders.Search", .safe)
    static let contents: RPCMethod<[OrderKey], [OrderContents]> = RPCMethod("shop.Orders.Contents", .safe)
    /// Takes the ID of an order, and returns that of its buyer, or fails with 404.
    static let buyer: RPCMethod<String, String> = RPCMethod("shop.Orders.Buyer", .safe)
    /// Takes the ID of an order, for a `RetentionGate`. An order is `pending` from its draft to the end of its saga, and
    /// `cancelled` if it does not exist.
    static let status: RPCMethod<String, Order.Status> = RPCMethod("shop.Orders.Status", .safe)
    /// Takes the number of orders.
    static let recent: RPCMethod<Int, RecentOrders> = RPCMethod("shop.Orders.Recent", .safe)
    /// Takes the number of orders.
    static let overdue: RPCMethod<Int, RecentOrders> = RPCMethod("shop.Orders.Overdue", .safe)
    static let intervene: RPCMethod<OrderService.Intervention, RecentOrder> = RPCMethod("shop.Orders.Intervene")
    /// Returns the number of events that are not published yet.
    static let outboxLength: RPCMethod<NoContent, Int> = RPCMethod("shop.Orders.OutboxLength", .safe)
    static let sale: RPCMethod<NoContent, SaleStatus.Orders> = RPCMethod("shop.Orders.Sale", .safe)
}
