import ApusRPC

/// What the dashboard calls of the order service.
enum OrderRPC {
    /// Takes how many: 1 to `OrderRoutes.maxRecent`.
    static let recent = RPCMethod<Int, RecentOrders>("shop.Orders.Recent", .safe)
    /// Takes how many, likewise.
    static let overdue = RPCMethod<Int, RecentOrders>("shop.Orders.Overdue", .safe)
    static let intervene = RPCMethod<OrderService.Intervention, RecentOrder>("shop.Orders.Intervene")
    /// How many events are not published yet.
    static let outboxLength = RPCMethod<NoContent, Int>("shop.Orders.OutboxLength", .safe)
    static let sale = RPCMethod<NoContent, SaleStatus.Orders>("shop.Orders.Sale", .safe)

    static func serving(_ orders: OrderDesk, _ auditor: LiveAuditor) -> RPCService {
        RPCService("shop.Orders") { service in
            service.on(sale) { _ in try await orders.sale(audit: auditor.status) }
            service.on(recent) { try await orders.recent(limit: min(max($0, 1), OrderRoutes.maxRecent)) }
            service.on(overdue) { try await orders.overdue(limit: min($0, OrderRoutes.maxRecent)) }
            service.on(intervene) { try await orders.intervene($0) }
            service.on(outboxLength) { _ in try await orders.outboxLength() }
        }
    }
}
