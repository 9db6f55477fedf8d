import ApusApp

/// The routes for overdue orders, for an operator on this machine. The gateway does not route to them.
struct OverdueRoutes: Sendable {
    let overview: OrderOverview

    private struct Decision: Decodable, Sendable {
        let by: String
        let reason: String
    }

    func add(to router: Router<ServiceContext>) {
        router.get("/internal/overdue") { _, _ in
            try Response.json(try await overview.overdueOrders(limit: OrderRoutes.maxRecent))
        }
        router.post("/internal/overdue/:id/:step/retry") { try await intervene(.retried, $0, $1) }
        router.post("/internal/overdue/:id/:step/resolve") { try await intervene(.resolved, $0, $1) }
    }

    private func intervene(_ kind: SagaIntervention.Kind, _ request: Request, _ context: ServiceContext) async throws
        -> Response
    {
        let decision = try await request.decodeStrictly(as: Decision.self, context: context)
        let asked = OrderService.Intervention(
            orderID: try context.identifier("id"), step: try context.parameters.require("step"), kind: kind,
            by: decision.by, reason: decision.reason)
        return try Response.json(try await overview.intervene(asked))
    }
}
