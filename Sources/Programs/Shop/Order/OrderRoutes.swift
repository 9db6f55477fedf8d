import ApusApp
import HTTPTypes

struct OrderRoutes: Sendable {
    static let maxRecent = 50
    /// The maximum `wait_ms`, which is below the deadline of a request.
    static let maxWaitMilliseconds = 8_000

    let service: OrderService
    let waitingRoom: WaitingRoom
    /// Nil for a standalone shop.
    let shared: (any SharedOrders)?

    func add(to app: ComponentContext) {
        let router: RouterGroup<ServiceContext> = app.router(for: .buyers(.orders))
        router.post("/orders") { request, context in try await self.place(request, context) }
        router.get("/orders") { request, _ in try await self.list(request) }
        router.get("/orders/:id") { request, context in try await self.show(request, context) }
        app.internalRoutes { router in
            router.get("/internal/orders/recent") { request, _ in
                let limit = try request.queryNumber("limit", in: 1...Self.maxRecent, ignoresEmpty: true) ?? 20
                return try Response.json(try await self.service.recent(limit: limit))
            }
        }
    }

    private func place(_ request: Request, _ context: ServiceContext) async throws -> Response {
        let user: String = try Caller.current.user
        let key = try request.idempotencyKey()
        let body = try await request.decodeStrictly(as: OrderRequest.self, context: context)
        let card: CardNumber? = try body.cardNumber.map { try CardNumber($0, field: "card_number") }
        let address: Address? = try body.address?.validated()
        let condition = CartCondition(
            tags: try CartTag.parse(ifMatch: request.headers[values: .ifMatch]), total: body.expectedTotal)
        let placement =
            if let shared {
                try await shared.place(
                    user: user, card: card, to: address, key: key, if: condition, waitingRoom: waitingRoom)
            } else {
                try await waitingRoom.admit { [service] in
                    try await service.place(
                        user: user, card: card, to: address, key: key, if: condition)
                }
            }
        var response = try Response.json(placement.response, status: placement.isNew ? .created : .ok)
        response.headers[.location] = "/orders/\(placement.order.id)"
        return response
    }

    private func list(_ request: Request) async throws -> Response {
        let user: String = try Caller.current.user
        let most = service.settings().maxPage
        let limit =
            try request.queryNumber("limit", in: 1...most, ignoresEmpty: true) ?? min(OrderSettings.defaultPage, most)
        let cursor = try request.queryCode("cursor", ignoresEmpty: true)
        let page =
            if let shared {
                try await shared.orders(of: user, limit: limit, after: cursor)
            } else {
                try await service.orders(of: user, limit: limit, after: cursor)
            }
        return try Response.json(
            OrderAPI.ListResponse(orders: page.orders.map { .init(OrderRecord(order: $0)) }, nextCursor: page.next))
    }

    private func show(_ request: Request, _ context: ServiceContext) async throws -> Response {
        let user: String = try Caller.current.user
        let wait = try request.queryNumber("wait_ms", in: 0...Self.maxWaitMilliseconds, ignoresEmpty: true) ?? 0
        let id = try context.identifier("id")
        let view =
            if let shared {
                try await shared.order(id, of: user, waiting: .milliseconds(wait))
            } else {
                try await service.order(id, of: user, waiting: .milliseconds(wait))
            }
        return try Response.json(view)
    }
}
