import ApusCoordination
import ApusHosting
import ApusMessaging
import ApusResilience
import ApusSecurity
import ApusTransactions
import Hummingbird
import ServiceLifecycle

/// Builds an instance of the order service.
enum OrderHost {
    static func make(_ platform: ShopPlatform) throws -> ServiceHost {
        let database = platform.data.database
        let store = OrderStore(database: database)
        let peers = OrderPeers(calling: platform.client)
        let saga = OrderSaga.definition(OrderSteps(peers: peers, store: store, clock: platform.clock))
        var settings = SagaCoordinator.Settings()
        settings.retention = sagaRetention
        let coordinator = SagaCoordinator(
            database: database, owner: platform.instance.id, settings: settings,
            wallClock: { [clock = platform.clock] in clock.milliseconds }, logger: platform.logger)
        coordinator.register(saga)
        let budget = ResiliencePolicy.Configuration(retryBudget: settings.retryBudget)
        platform.controls.policies.add(ShopPolicies.orderSteps, builtIn: budget) {
            coordinator.update(retryBudget: $0.retryBudget)
        }
        let config = platform.config()
        let open = OpenOrders(store: store, concurrency: settings.maxConcurrent)
        coordinator.onEnd(open.ended)
        let service = OrderService(
            store: store, open: open, peers: peers, coordinator: coordinator, saga: saga,
            fingerprint: CardFingerprint(key: platform.data.key), clock: platform.clock,
            settings: { OrderSettings(config) })
        let verifier = TokenVerifier.make(platform)
        let routes = OrderRoutes(service: service, door: platform.waitingRoom()) {
            try await verifier.caller(of: $0, needing: .orders).userID
        }
        let sagas = AfterPeers(peers: OrderSaga.peers, directory: platform.directory, work: coordinator)
        let brokers = try platform.eventBrokers()
        let rush = Rush(of: open, clock: platform.clock) { .seconds(service.settings().eventDelaySeconds) }
        let relay = OutboxRelay(from: database, interval: relayInterval, logger: platform.logger) {
            try await rush.wait(with: $0)
            try await brokers.publish($0, to: $1)
        }
        let auditor = LiveAuditor(
            store: store, peers: .init(calling: platform.client), clock: platform.clock, logger: platform.logger)
        let rounds = PeriodicWork(
            name: "the live audit", pause: { LiveAuditor.pause }, time: .continuous, logger: platform.logger
        ) {
            if service.settings().isAuditing { try await auditor.round() }
        }
        let audit = AfterPeers(peers: [.inventory, .payment], directory: platform.directory, work: rounds)
        let services: [any Service] = [
            config, Pace(config: config, service: service), verifier.revocations, brokers, relay, sagas, audit,
        ]
        return platform.host(services: services, rpc: OrderRPC.serving(service, auditor)) { routes.add(to: $0) }
    }

    /// Follows the settings `max_running` and `overdue_seconds`.
    private struct Pace: Service {
        let config: ConfigCenter
        let service: OrderService

        func run() async {
            await cancelWhenGracefulShutdown {
                for await _ in config.changes() {
                    let count = service.settings().maxRunning
                    service.open.update(concurrency: count)
                    service.coordinator.update(maxConcurrent: count)
                    service.coordinator.update(overdueAfter: .seconds(service.settings().overdueSeconds))
                }
            }
        }
    }

    /// Each batch costs a write that orders share the database with, and no mail is urgent.
    private static let relayInterval = Duration.milliseconds(250)

    /// How long the steps of an order that has ended can be looked at.
    private static let sagaRetention = Duration.seconds(90 * 86_400)
}
