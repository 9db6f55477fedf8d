import ApusApp

enum OrderRPC {
    struct OrderKey: Codable, Hashable, Sendable, UserKeyed {
        let orderID: String
        let userID: String

        var userKey: String { userID }
    }

    /// Takes the number of orders: 1 to `OrderRoutes.maxRecent`.
    static let recent = RPCMethod<Int, RecentOrders>("shop.Orders.Recent", .safe)
    /// Takes the number of orders, as `recent` does.
    static let overdue = RPCMethod<Int, RecentOrders>("shop.Orders.Overdue", .safe)
    static let intervene = RPCMethod<OrderService.Intervention, RecentOrder>("shop.Orders.Intervene")
    /// Returns the number of events that are not published yet.
    static let outboxLength = RPCMethod<NoContent, Int>("shop.Orders.OutboxLength", .safe)
    static let sale = RPCMethod<NoContent, SaleStatus.Orders>("shop.Orders.Sale", .safe)
    /// Takes the ID of an order, for a `RetentionGate`. An order is `pending` from its draft to the end of its saga, and
    /// `cancelled` if it does not exist.
    static let status: RPCMethod<String, Order.Status> = RPCMethod("shop.Orders.Status", .safe)
    /// Returns the steps of an order's saga, at the buyer's partition.
    static let steps: RPCMethod<OrderKey, [OrderStep]> = RPCMethod("shop.Orders.Steps", .safe)
    static let search: RPCMethod<OrderFilter, OrderBatch> = RPCMethod("shop.Orders.Search", .safe)
    /// Returns false if the order already has a refund.
    static let refund: RPCMethod<Refund.Request, Bool> = RPCMethod("shop.Orders.Refund", .idempotent)
    static let contents: RPCMethod<[OrderKey], [OrderContents]> = RPCMethod("shop.Orders.Contents", .safe)
    /// Erases the personal data of a deleted user. It fails with 409 while the user has an open order.
    static let forget: RPCMethod<Buyer, NoContent> = RPCMethod("shop.Orders.Forget", .idempotent)
}
