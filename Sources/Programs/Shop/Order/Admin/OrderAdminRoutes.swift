import ApusApp
import HTTPTypes

/// The merchant's endpoints for orders. Any instance serves them for every database.
struct OrderAdminRoutes: Sendable {
    let admin: OrderAdmin
    let merchants: MerchantGuard

    func add(to router: RouteCollection<ServiceContext>) {
        router.get("/admin/orders") { request, _ in
            _ = try await merchants.authorize(request)
            var filter: OrderFilter = try Self.filter(of: request)
            filter.limit =
                try request.queryNumber("limit", in: OrderFilter.limits, ignoresEmpty: true)
                ?? OrderSettings.defaultPage
            let page: OrderBatch = try await admin.page(filter)
            return try Response.json(
                OrderAPI.ListResponse(orders: page.records.map { .init($0) }, nextCursor: page.next))
        }
        router.get("/admin/orders.csv") { request, _ in
            _ = try await merchants.authorize(request)
            return try await OrderCSV(Self.filter(of: request), from: admin).download
        }
        router.get("/admin/orders/:id") { request, context in
            _ = try await merchants.authorize(request)
            return try await show(context.identifier("id"), status: .ok)
        }
        router.post("/admin/orders/:id/refund") { request, context in
            let merchant: String = try await merchants.authorize(request)
            let id: String = try context.identifier("id")
            let body: Refund.Body? = try await request.decodeIfPresent(as: Refund.Body.self, context: context)
            let isNew: Bool = try await admin.refund(
                id, reason: body?.reason, restock: body?.restock ?? true, by: merchant)
            return try await show(id, status: isNew ? .accepted : .ok)
        }
    }

    private func show(_ id: String, status: HTTPResponse.Status) async throws -> Response {
        try await Response.json(OrderAPI.OrderResponse(admin.order(id)), status: status)
    }

    private static func filter(of request: Request) throws -> OrderFilter {
        // `queryCode` turns plus signs into spaces, but e-mail addresses and time zones need them.
        try OrderFilter(parsing: { try request.queryCode($0, ignoresEmpty: true)?.replacing(" ", with: "+") })
    }
}
