import ApusApp
import Crypto

/// The card tokens, the charges and the ledger.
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
        PaymentRPC.serve(service, in: app)
        app.internalRoutes(PaymentRoutes(service: service, gate: OrderGate(partition: app.partition)).add)
        app.serveBehindGateway()
    }
}
