import ApusApp
import HTTPTypes

struct CartRoutes: Sendable {
    let service: CartService
    let verifier: TokenVerifier
    let waitingRoom: WaitingRoom

    func add(to app: ComponentContext) {
        let router: RouteCollection<ServiceContext> = app.router
        router.get("/cart") { request, _ in
            Self.tagged(
                try await service.cart(
                    of: try await verifier.caller(of: request, needing: ShopScope.cart.rawValue).user, asksTotals: true)
            )
        }
        router.post("/cart") { request, context in
            let caller = try await verifier.caller(of: request, needing: ShopScope.cart.rawValue)
            let body = try await request.decodeQuickly(as: CartAPI.AddRequest.self, context: context)
            let key: IdempotencyKey? = try request.idempotencyKey()
            return Self.tagged(try await waitingRoom.admit { try await service.add(body, to: caller.user, key: key) })
        }
        router.put("/cart/:product_id") { request, context in
            let user: String = try await verifier.caller(of: request, needing: ShopScope.cart.rawValue).user
            let body: CartAPI.SetRequest = try await request.decodeQuickly(
                as: CartAPI.SetRequest.self, context: context)
            let id: String = try context.productID("product_id")
            return Self.tagged(try await waitingRoom.admit { try await service.set(body.quantity, of: id, for: user) })
        }
        router.delete("/cart/:product_id") { request, context in
            let caller = try await verifier.caller(of: request, needing: ShopScope.cart.rawValue)
            try await service.remove(try context.productID("product_id"), from: caller.user)
            var response = Response.noContent
            // The line is removed even if the rest of the cart cannot be priced now.
            response.headers[.eTag] = try? await CartTag.of(service.cart(of: caller.user))
            return response
        }
        app.internalRoutes(addInternal)
    }

    private static func tagged(_ cart: CartAPI.CartResponse) -> Response {
        var response = Response.json(encoded: cart.json)
        response.headers[.eTag] = CartTag.of(cart)
        return response
    }

    /// Adds the HTTP equivalents of `CartRPC`. The gateway does not route to them.
    private func addInternal(to router: Router<ServiceContext>) {
        router.get("/internal/carts/:user") { _, context in
            try Response.json(try await service.cartToOrder(of: try context.identifier("user")))
        }
        router.post("/internal/carts/:user/checkout") { request, context in
            let body = try await request.decodeStrictly(as: CartAPI.CheckoutRequest.self, context: context)
            return try Response.json(try await service.checkOut(body, userID: try context.identifier("user")))
        }
        router.post("/internal/carts/:user/restore") { request, context in
            let body = try await request.decodeStrictly(as: CartAPI.RestoreRequest.self, context: context)
            return try Response.json(try await service.restore(body, userID: try context.identifier("user")))
        }
    }
}
