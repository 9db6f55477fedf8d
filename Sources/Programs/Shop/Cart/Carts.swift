import ApusApp

/// The buyers' carts. An order takes the lines of a cart, and gives them back if it is cancelled.
struct Carts: Component {
    static let name: String = "cart"
    static let migrations: [SQLMigration] =
        CartStore.migrations + BackgroundTables.migrations + ShopPart.cart.siteMigrations
    static let partitionKey: PartitionKey? = .user(
        tables: [
            "carts": "user_id", "cart_lines": "user_id", "shared_carts": "user_id", "cart_states": "user_id",
            "cart_keys": "user_id",
        ],
        groups: [
            PartitionedTables(
                "checkouts", id: "order_id", key: .column("user_id"), children: ["checkout_lines": "order_id"]),
            RetentionMarks.partitioning,
        ],
        local: ["apus_crdt_values"] + ShopPart.cart.siteTables)
    static let callPolicy: ResiliencePolicy.Configuration = .callsOfOrders
    static let policyNames: [String] = ["cart-prices"]

    static func build(_ app: ComponentContext) throws {
        let carts: CartService = try CartService(in: app)

        app.expose(CartRPC.show, to: .buyers(.cart)) { _ in
            var reply: CartRPC.TaggedCart = try await tagged(carts.cart(of: Caller.current.user, asksTotals: true))
            // The tag covers only what an order depends on, so a browser must not use it to revalidate the rest.
            reply[header: "Cache-Control"] = "no-store"
            return reply
        }
        app.expose(CartRPC.add, to: .buyers(.cart)) { try await tagged(carts.add($0, to: Caller.current.user)) }
        app.expose(CartRPC.set, to: .buyers(.cart)) { try await tagged(carts.set($0, for: Caller.current.user)) }
        app.expose(CartRPC.remove, to: .buyers(.cart)) { productID in
            let user: String = try Caller.current.user
            try await carts.remove(productID, from: user)
            var reply = Reply<NoContent>()
            // The line is removed even if the rest of the cart cannot be priced now.
            reply[header: "ETag"] = try? await CartTag.of(carts.cart(of: user))
            return reply
        }

        app.serve(CartRPC.get) { try await carts.cartToOrder(of: $0.userID) }
        // The row of an order's checkout makes both directions idempotent, so the step needs no barrier.
        app.serveExternal(CartRPC.checkOut) { checkout, _ in
            try await carts.checkOut(checkout)
        } undo: { checkout, _ in
            try await carts.restore(checkout)
        }
        app.serve(CartRPC.checkOutEarly) { checkout in
            try await carts.checkOut(checkout)
            return NoContent()
        }
        app.serve(CartRPC.forget) { buyer in
            try await carts.forget(buyer.userID)
            return NoContent()
        }
        // It is declared without a replica too, because a start with CRDTs may have left a job behind.
        app.job(CartReplica.shareJob) { user, _ in try await carts.store.replica?.counters(of: user) }
        app.inEachPartition {
            app.serve(CartRPC.records) { try await carts.store.workingRecords.page($0) }
            app.serve(CartRPC.removeRecords) { try await carts.store.workingRecords.remove($0) }
        }
    }

    private static func tagged(_ cart: CartAPI.CartResponse) -> CartRPC.TaggedCart {
        Reply(cart, headers: ["ETag": CartTag.of(cart)])
    }
}

extension CartService {
    /// Connects the carts to the inventory, and to the cache and the replicas that the settings ask for.
    fileprivate convenience init(in app: ComponentContext) throws {
        let inventory: Peer = app.optionalPeer(Inventory.self)
        let replica: CartReplica? =
            try app.topology?.replicateCarts(in: app) ?? app.dependency(ShopSettings.dependency).carts?.replica(in: app)
        let hasSites: Bool = app.topology != nil
        let totals = Totals(
            areElsewhere: { [partition = app.partition] in hasSites || (partition?.members.count ?? 1) > 1 },
            lookUp: { try await inventory.call(InventoryRPC.totals, $0, at: .partition(1)).products })
        self.init(
            database: app.database, clock: app.clock, display: app.policy("cart-prices", .display),
            caches: try app.dependency(ShopCaches.dependency), replica: replica, partition: app.partition,
            gate: RetentionGate(in: app), lookUp: { try await inventory.call(InventoryRPC.products, $0).products },
            totals: totals)
        if let cache { app.run([cache]) }
    }
}
