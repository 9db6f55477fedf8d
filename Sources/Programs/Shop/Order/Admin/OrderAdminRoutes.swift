import ApusApp
import HTTPTypes

/// The merchant's endpoints for orders. Any instance serves them for every database.
struct OrderAdminRoutes: Sendable {
    let admin: OrderAdmin

    func add(to router: RouterGroup<ServiceContext>) {
        router.get("/admin/orders") { request, _ in
            var filter: OrderFilter = try Self.filter(of: request)
            filter.limit =
                try request.queryNumber("limit", in: OrderFilter.limits, ignoresEmpty: true)
                ?? OrderSettings.defaultPage
            let page: OrderBatch = try await admin.page(filter)
            return try Response.json(
                OrderAPI.ListResponse(orders: page.records.map { .init($0) }, nextCursor: page.next))
        }
        router.get("/admin/orders.csv") { request, _ in
            try await OrderCSV(Self.filter(of: request), from: admin).download
        }
        router.get("/admin/orders/:id") { _, context in
            try await show(context.identifier("id"), status: .ok)
        }
        router.post("/admin/orders/:id/refund") { request, context in
            let merchant: String = try Caller.current.user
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
