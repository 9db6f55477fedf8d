import ApusApp

/// Takes orders, and sees them through. `OrderService` has the way of an order, from its request to its mail.
struct Orders: Component {
    static let name: String = "order"
    static let migrations: [SQLMigration] =
        OrderStore.migrations + BackgroundTables.migrations + ShopPart.order.siteMigrations
    static let partitionKey: PartitionKey? = .user(
        tables: ["order_drafts": "user_id", "order_addresses": "user_id", "unpaid_orders": "user_id"],
        groups: [
            PartitionedTables(
                "orders", id: "id", key: .column("user_id"),
                children: ["order_lines": "order_id", "order_places": "order_id", "refunds": "order_id"])
        ],
        local: ShopPart.order.siteTables)
    static let hasKey: Bool = true
    static let callPolicy: ResiliencePolicy.Configuration = .callsOfOrders
    /// Only the retry budget can be configured in this policy.
    static let policyNames: [String] = ["order-steps"]

    static func build(_ app: ComponentContext) throws {
        let service = try OrderService(in: app)
        let shared: (any SharedOrders)? = app.topology?.orders(in: app, service: service)
        service.exposePlacing(through: shared)
        service.exposeReading(through: shared)
        app.serve(OrderRPC.steps) { try await service.order($0.orderID, of: $0.userID).steps ?? [] }
        app.job(OrderDraft.job) { buyer, _ in try await service.settleDraft(of: buyer.userID) }

        app.serve(OrderRPC.refund) { try await service.refund($0) }
        app.job(Refund.job) { order, _ in try await service.completeRefund(of: order, shared: shared) }

        let eraser = OrderEraser(store: service.store, shared: shared, payments: service.payments)
        app.serve(OrderRPC.forget) { buyer in
            try await eraser.forget(buyer.userID)
            return NoContent()
        }

        try OrderRetention.schedule(in: app, for: service)
        let auditor = LiveAuditor(
            store: service.store, inventory: service.inventory, payments: service.payments, clock: app.clock,
            logger: app.logger)
        auditor.schedule(in: app, while: service.settings.isAuditing)

        // These concern no single buyer.
        app.inEachPartition {
            OrderAdmin(in: app) { try await shared?.whyMissing($0) }.expose(in: app)
            app.serve(OrderRPC.search) { try await service.search($0) }
            app.serve(OrderRPC.contents) { try await service.contents(of: $0) }
            app.serve(OrderRPC.buyer) { try await service.localOrder($0).userID }
            app.serve(OrderRPC.recent) { try await service.recent(limit: min(max($0, 1), OrderRPC.maxRecent)) }
            app.serve(OrderRPC.overdue) { try await service.overdue(limit: min(max($0, 1), OrderRPC.maxRecent)) }
            app.serve(OrderRPC.intervene) { try await service.intervene($0) }
            app.serve(OrderRPC.status) { try await service.store.status(of: $0) }
            app.serve(OrderRPC.sale) { _ in try await service.sale(audit: auditor.status) }
            app.serve(OrderRPC.outboxLength) { _ in try await Outbox.count(in: app.database) }
        }

        let budget = ResiliencePolicy.Configuration(retryBudget: SagaCoordinator.Settings().retryBudget)
        app.policies?.add("order-steps", builtIn: budget) { [weak coordinator = service.saga.coordinator] in
            coordinator?.update(retryBudget: $0.retryBudget)
        }
    }
}
