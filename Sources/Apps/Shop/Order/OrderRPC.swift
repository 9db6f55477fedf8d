import ApusRPC

/// What the dashboard calls of the order service.
enum OrderRPC {
    /// Takes how many: 1 to `OrderRoutes.maxRecent`.
    static let recent = RPCMethod<Int, RecentOrders>("shop.Orders.Recent", .safe)

    static func serving(_ orders: OrderService) -> RPCService {
        RPCService("shop.Orders") { service in
            service.on(recent) { try await orders.recent(limit: min(max($0, 1), OrderRoutes.maxRecent)) }
        }
    }
}
