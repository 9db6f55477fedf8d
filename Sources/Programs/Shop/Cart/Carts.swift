import ApusApp
import ApusCluster
import ApusConsistency
import ApusHTTP
import ApusMesh
import ApusPlacement
import HTTPTypes

struct Carts: Component {
    static let name: String = "cart"
    static let migrations: [SQLMigration] = CartStore.migrations
    static let storage: ComponentStorage = .shop { $0.partitioning = CartStore.partitioning }
    static let callPolicy: ResiliencePolicy.Configuration = .callsOfOrders
    static let policyNames: [String] = ["cart-waiting-room", "cart-prices"]

    static func build(_ app: ComponentContext) throws {
        let inventory: Peer = app.optionalPeer(Inventory.self)
        let replication: CartReplication? = try app.dependency(ShopSettings.dependency).carts
        let certificate: SharedCertificate? = try app.cluster.credentials?.certificate
        var replica: CartReplica? = app.topology?.replicateCarts(in: app)
        if replica == nil, let replication {
            replica = CartReplica(
                database: app.database, partition: app.partition, storeDatabase: app.firstPartitionDatabase,
                peers: replication.peers.map { $0.connection(certificate: certificate) }, clock: app.clock,
                logger: app.logger)
        }
        let totals: CartService.ProductLookup = {
            try await inventory.call(InventoryRPC.totals, $0, at: .partition(StockPool.home)).products
        }
        let service = CartService(
            database: app.database, clock: app.clock, display: app.policy("cart-prices", .display),
            caches: try app.dependency(ShopCaches.dependency), replica: replica, partition: app.partition,
            gate: RetentionGate(in: app), lookUp: { try await inventory.call(InventoryRPC.products, $0).products },
            totals: app.partition == nil && app.topology == nil ? nil : totals)
        if let cache = service.cache { app.run([cache]) }
        app.run(replica?.services(listeningAt: replication?.address(of: app.instance), certificate: certificate) ?? [])

        let partition: Partition? = app.partition
        app.serve(CartRPC.records) { try await service.store.workingRecords.page($0) }
        app.serve(CartRPC.removeRecords) { try await service.store.workingRecords.remove($0) }
        app.serve(CartRPC.forget) { user in
            // The user service, unlike the order service, holds no partition pass when it calls.
            let pass: PartitionPass?
            do { pass = try await partition?.enter(user) } catch is WrongPartition { throw Problem.keyIsElsewhere }
            defer { pass?.end() }
            try await service.forget(checked(user, in: partition))
            return NoContent()
        }
        app.serve(CartRPC.get) { try await service.cartToOrder(of: try checked($0, in: partition)) }
        app.serve(CartRPC.checkOut) {
            try await service.checkOut($0.request, userID: try checked($0.userID, in: partition))
        }
        app.serve(CartRPC.restore) {
            try await service.restore($0.request, userID: try checked($0.userID, in: partition))
        }
        addRoutes(of: service, to: app)
        app.serveBehindGateway(byBuyer: true)
    }

    private static func addRoutes(of service: CartService, to app: ComponentContext) {
        let router: RouterGroup<ServiceContext> = app.router(for: .buyers(.cart))
        let waitingRoom = WaitingRoom(in: app)
        router.get("/cart") { _, _ in try await tagged(service.cart(of: Caller.current.user, asksTotals: true)) }
        router.post("/cart") { request, context in
            let user: String = try Caller.current.user
            let body = try await request.decodeStrictly(as: CartAPI.AddRequest.self, context: context)
            let key: IdempotencyKey? = try request.idempotencyKey()
            return try await tagged(waitingRoom.admit { try await service.add(body, to: user, key: key) })
        }
        router.put("/cart/:product_id") { request, context in
            let user: String = try Caller.current.user
            let body: CartAPI.SetRequest = try await request.decodeStrictly(
                as: CartAPI.SetRequest.self, context: context)
            let id: String = try context.productID("product_id")
            return try await tagged(waitingRoom.admit { try await service.set(body.quantity, of: id, for: user) })
        }
        router.delete("/cart/:product_id") { _, context in
            let user: String = try Caller.current.user
            try await service.remove(try context.productID("product_id"), from: user)
            var response = Response.noContent
            // The line is removed even if the rest of the cart cannot be priced now.
            response.headers[.eTag] = try? await CartTag.of(service.cart(of: user))
            return response
        }
        // The HTTP equivalents of `CartRPC`. The gateway does not route to them.
        app.internalRoutes { router in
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

    private static func tagged(_ cart: CartAPI.CartResponse) throws -> Response {
        var response = try Response.json(cart)
        response.headers[.eTag] = CartTag.of(cart)
        return response
    }

    private static func checked(_ userID: String, in partition: Partition?) throws -> String {
        guard Identifiers.isRecordID(userID) else { throw FieldErrors.fail("userID", "must be an identifier") }
        // The order service already holds a partition pass. A nested pass would wait for a move, and block that move.
        guard partition?.serves(userID) ?? true else { throw Problem.keyIsElsewhere }
        return userID
    }
}
