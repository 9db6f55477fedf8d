import ApusApp
import ApusCoordination
import ApusObservability
import ApusSecurity
import Metrics
import ServiceLifecycle

struct Orders: Component {
    static let name: String = "order"
    static let migrations: [SQLMigration] = OrderStore.migrations + SagaCoordinator.migrations
    static let storage: ComponentStorage = .shop { schema in
        schema.hasKey = true
        schema.partitioning = OrderStore.partitioning
        schema.witnessTable = "orders"
        schema.formatMigrations = [Outbox.batchMigration, SagaCoordinator.compactMigration]
        OrderShards.allow(in: &schema)
    }
    static let callPolicy: ResiliencePolicy.Configuration = .callsOfOrders
    /// Only the retry budget can be configured in the policy `order-steps`.
    static let policyNames: [String] = ["order-waiting-room", "order-steps"]

    static func build(_ app: ComponentContext) throws {
        let (carts, inventory, payments) = (app.peer(Carts.self), app.peer(Inventory.self), app.peer(Payments.self))
        let config: ConfigCenter = try app.operatorSettings(OrderSettings.all, check: OrderSettings.validationError)
        let retention: Duration? = try app.dependency(ShopSettings.dependency).retention
        let store = OrderStore(database: app.database, partition: app.partition)
        let steps = OrderSteps(
            carts: carts, inventory: inventory, payments: payments, store: store, clock: app.clock, logger: app.logger)
        let service = OrderService(steps: steps, config: config, retention: retention, in: app)
        let budget = ResiliencePolicy.Configuration(retryBudget: SagaCoordinator.Settings().retryBudget)
        app.policies?.add("order-steps", builtIn: budget) { service.coordinator.update(retryBudget: $0.retryBudget) }
        let shared: (any SharedOrders)? = app.topology?.orders(in: app, service: service)
        app.run([ClosureService { await cancelWhenGracefulShutdown { await follow(config, in: service) } }])
        for restocks in [true, false] {
            service.coordinator.register(
                RefundSaga.definition(
                    restocks: restocks, service, payments: payments, inventory: inventory, shared: shared))
        }
        app.showInConsole(service.coordinator)
        app.run([
            app.repeating("resuming drafts and refunds", every: .seconds(OrderService.draftTimeoutSeconds)) {
                try await store.resumeMovedRefunds(with: service.coordinator)
                try await service.settleOldDrafts()
            }
        ])
        app.relayOutbox(of: store.database, every: app.partition == nil ? relayInterval : partitionRelayInterval)
        app.run([shared.map { app.afterPeers($0.delaying(service.coordinator)) } ?? service.coordinator])
        let auditor = LiveAuditor(
            store: store, inventory: inventory, payments: payments, clock: app.clock, logger: app.logger)
        if app.partition != nil {
            app.run([
                ClosureService { [health = app.health] in await handOver(service, auditor: auditor, health: health) }
            ])
        }
        app.run([
            app.repeating("the live audit", every: auditor.nextInterval) {
                if OrderSettings(SettingValues(config)).isAuditing { try await auditor.round() }
            }
        ])
        if let retention {
            let passes = OrderRetention(
                period: retention, store: store, carts: carts, inventory: inventory, payments: payments,
                clock: app.clock)
            app.run([app.repeating("retention", every: passes.interval) { try await passes.pass() }])
        }

        let waitingRoom = WaitingRoom(in: app)
        app.serve(OrderRPC.sale) { _ in try await service.sale(audit: auditor.status) }
        app.serve(OrderRPC.recent) { try await service.recent(limit: min(max($0, 1), OrderRoutes.maxRecent)) }
        app.serve(OrderRPC.overdue) { try await service.overdue(limit: min($0, OrderRoutes.maxRecent)) }
        app.serve(OrderRPC.status) { try await store.status(of: $0) ?? .cancelled }
        app.serve(OrderRPC.steps) {
            try await service.order($0.orderID, of: $0.userID).steps ?? []
        }
        app.serve(OrderRPC.contents) { try await service.contents(of: $0) }
        app.serve(OrderRPC.intervene) { try await service.intervene($0) }
        app.serve(OrderRPC.outboxLength) { _ in try await Outbox.count(in: store.database) }
        OrderRoutes(service: service, waitingRoom: waitingRoom, shared: shared).add(to: app)
        let admin: OrderAdmin = .serving(service, shared: shared, payments: payments, in: app)
        OrderAdminRoutes(admin: admin).add(to: app.router(for: .merchants(in: app)))
        shared?.serve(in: app, waitingRoom: waitingRoom)
        app.serveBehindGateway(byBuyer: true)
    }

    /// Applies changes of the settings `max_running` and `overdue_seconds`.
    private static func follow(_ config: ConfigCenter, in service: OrderService) async {
        for await _ in config.changes() {
            let count = service.settings().maxRunning
            service.open.update(concurrency: count)
            service.coordinator.update(maxConcurrent: count)
            service.coordinator.update(overdueAfter: .seconds(service.settings().overdueSeconds))
        }
    }

    /// Ends the long polls of a partition that stops, which would delay its next owner, and clears its alert in this process.
    private static func handOver(_ service: OrderService, auditor: LiveAuditor, health: HealthRegistry) async {
        defer { auditor.breachGauge.set(0.0) }
        // A host stops its services only after its last request, so the graceful shutdown would come too late.
        try? await cancelWhenGracefulShutdown {
            while !health.isDraining { try await Task.sleep(for: .milliseconds(100)) }
        }
        service.open.endWaits()
        try? await gracefulShutdown()
    }

    /// Each batch costs a write that competes with the orders for the database, and no mail is urgent.
    private static let relayInterval = Duration.milliseconds(100)
    /// A partition has only a share of the events, so its batches take longer to fill.
    private static let partitionRelayInterval: Duration = .milliseconds(400)
}
