import ApusApp

struct InventoryRoutes: Sendable {
    let service: InventoryService
    let catalogue: ShownCatalogue
    let gate: OrderGate

    func add(to app: ComponentContext) {
        let router: RouteCollection<ServiceContext> = app.router
        router.get("/products") { request, _ in
            try Response.json(try await catalogue.page(ProductQuery(request)))
        }
        router.get("/products/:id") { _, context in
            try Response.json(try await catalogue.product(try context.productID("id")))
        }
        app.internalRoutes(addInternal)
    }

    /// Adds the HTTP equivalents of `InventoryRPC`. The gateway does not route to them.
    private func addInternal(to router: Router<ServiceContext>) {
        router.get("/internal/products") { request, _ in
            let values = request.uri.queryParameters.getAll("ids")
            guard values.count == 1, let list = values.first else {
                throw Problem.badRequest("\"ids\" must be given once.", field: "ids")
            }
            let ids = list.split(separator: ",").map(String.init)
            return try Response.json(InventoryAPI.ProductList(products: try await service.products(ids: ids)))
        }
        router.post("/internal/reservations") { request, context in
            let token = try request.fencingToken()
            let body = try await request.decodeStrictly(as: InventoryAPI.ReserveRequest.self, context: context)
            return try await respond(for: body.orderID) { try await service.reserve(body, token: token) }
        }
        router.post("/internal/reservations/:order_id/commit") { request, context in
            let orderID = try context.identifier("order_id")
            return try await respond(for: orderID) {
                try await service.commit(orderID: orderID, token: try request.fencingToken())
            }
        }
        router.post("/internal/reservations/:order_id/release") { request, context in
            let orderID = try context.identifier("order_id")
            return try await respond(for: orderID) {
                try await service.release(orderID: orderID, token: try request.fencingToken())
            }
        }
    }

    private func respond(for orderID: String, _ step: () async throws -> Reservation) async throws -> Response {
        try Response.json(try await gate.withOrder(orderID, step))
    }
}
