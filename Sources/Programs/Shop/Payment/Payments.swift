import ApusApp
import Crypto

struct Payments: Component {
    static let name: String = "payment"
    static let migrations: [SQLMigration] = PaymentStore.migrations
    static let storage: ComponentStorage = .shop { schema in
        schema.hasKey = true
        schema.partitioning = PaymentStore.partitioning
        schema.witnessTable = "ledger"
    }
    static let callPolicy: ResiliencePolicy.Configuration = .callsOfOrders

    static func build(_ app: ComponentContext) throws {
        let tunables = SettingValues(try app.operatorSettings(PaymentTunable.all))
        let service = PaymentService(
            database: app.database, vault: CardVault(key: SymmetricKey(data: app.key)), tunables: tunables,
            clock: app.clock, logger: app.logger)
        app.run([
            app.repeating("deleting expired cards", every: .milliseconds(tunables[PaymentTunable.sweepMilliseconds])) {
                try await service.sweep()
            }
        ])

        app.hostSettings.admitOrders()
        app.serve(PaymentRPC.ledger) { try await AuditExcerpt.ledger(of: $0, in: service.store.database) }
        app.serve(PaymentRPC.forget) { ids in
            try await service.store.forgetCards(ofOrders: ids)
            return NoContent()
        }
        app.serve(PaymentRPC.tokenize) { try await service.tokenize($0) }
        app.serve(PaymentRPC.charge) { try await service.charge($0.request, token: $0.token).state }
        app.serve(PaymentRPC.refund) { try await service.refund(orderID: $0.request, token: $0.token).state }
        // The HTTP equivalents of those methods. The gateway does not route to them.
        let gate = OrderGate(partition: app.partition)
        app.internalRoutes { router in
            router.post("/internal/cards") { request, context in
                let body = try await request.decodeStrictly(as: PaymentAPI.CardRequest.self, context: context)
                return try Response.json(try await service.tokenize(body), status: .created)
            }
            router.post("/internal/charges") { request, context in
                let token = try request.fencingToken()
                let body = try await request.decodeStrictly(as: PaymentAPI.ChargeRequest.self, context: context)
                return try await gate.respond(for: body.orderID) { try await service.charge(body, token: token) }
            }
            router.post("/internal/charges/:order_id/refund") { request, context in
                let orderID = try context.identifier("order_id")
                return try await gate.respond(for: orderID) {
                    try await service.refund(orderID: orderID, token: try request.fencingToken())
                }
            }
        }
        app.serveBehindGateway()
    }
}
