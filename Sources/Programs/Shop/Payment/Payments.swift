import ApusApp
import Crypto

/// Keeps cards for a short time, and charges and refunds them at a simulated bank.
struct Payments: Component {
    static let name: String = "payment"
    static let migrations: [SQLMigration] = PaymentStore.migrations + ShopPart.payment.siteMigrations
    static let partitionKey: PartitionKey? = .user(
        groups: [
            // Cards name no buyer, so a resharding copies them all. That is cheap, because they expire quickly.
            PartitionedTables("cards", id: "token_digest", key: .everywhere),
            PartitionedTables(
                "charges", id: "order_id", key: .parent(component: Orders.name, table: "orders"),
                children: ["ledger": "order_id"]),
        ],
        local: ShopPart.payment.siteTables)
    /// The key encrypts the card numbers.
    static let hasKey: Bool = true
    static let callPolicy: ResiliencePolicy.Configuration = .callsOfOrders

    static func build(_ app: ComponentContext) {
        let payments = PaymentService(
            database: app.database, vault: CardVault(key: SymmetricKey(data: app.key)),
            tunables: SettingValues(app.settings(PaymentTunable.all)), clock: app.clock, time: app.time,
            logger: app.logger)

        app.serve(PaymentRPC.tokenize) { try await payments.tokenize($0.number) }
        // The row of an order's charge makes both directions idempotent, so the key of the step is not needed.
        app.serveExternal(PaymentRPC.charge) { payment, _ in
            if payment.amount != .zero { try await payments.charge(payment) }
        } undo: { payment, _ in
            if payment.amount != .zero { try await payments.refund(orderID: payment.orderID) }
        }
        app.serve(PaymentRPC.refund) { order in
            try await payments.refund(orderID: order.orderID)
            return NoContent()
        }
        app.serve(PaymentRPC.forget) { orders in
            try await payments.store.forgetCards(ofOrders: orders.orderIDs)
            return NoContent()
        }
        app.inEachPartition {
            app.serve(PaymentRPC.ledger) { try await AuditExcerpt.ledger(of: $0, in: app.database) }
        }
        app.every(.seconds(600), "delete-expired-cards") { try await payments.deleteExpiredCards() }

        // An operator refunds an order by hand before resolving its overdue step.
        let orders: Peer = app.optionalPeer(Orders.self)
        app.internalRoutes { router in
            router.post("/internal/charges/:order_id/refund") { _, context in
                let orderID: String = try context.identifier("order_id")
                let buyer: String = try await orders.call(OrderRPC.buyer, orderID)
                return try await Response.json(app.withKey(buyer) { try await payments.refund(orderID: orderID) })
            }
        }
    }
}
