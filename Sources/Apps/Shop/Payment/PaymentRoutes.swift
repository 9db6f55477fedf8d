import ApusApp

/// The HTTP equivalents of `PaymentRPC`. The gateway does not route to them.
struct PaymentRoutes: Sendable {
    let service: PaymentService
    let gate: OrderGate

    func add(to router: Router<ServiceContext>) {
        router.post("/internal/cards") { request, context in
            let body = try await request.decodeStrictly(as: PaymentAPI.CardRequest.self, context: context)
            return try Response.json(try await service.tokenize(body), status: .created)
        }
        router.post("/internal/charges") { request, context in
            let token = try request.fencingToken()
            let body = try await request.decodeStrictly(as: PaymentAPI.ChargeRequest.self, context: context)
            let charge: Charge = try await gate.withOrder(body.orderID) { try await service.charge(body, token: token) }
            return try Response.json(charge)
        }
        router.post("/internal/charges/:order_id/refund") { request, context in
            let orderID = try context.identifier("order_id")
            let charge = try await gate.withOrder(orderID) {
                try await service.refund(orderID: orderID, token: try request.fencingToken())
            }
            return try Response.json(charge)
        }
    }
}
