import ApusApp
import ApusCluster
import ApusConsistency
import ApusHTTP
import ApusMesh
import ApusPlacement

/// The carts, priced by the inventory.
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

        let verifier: TokenVerifier = try app.verifier()
        CartRPC.serve(service, in: app)
        CartRoutes(service: service, verifier: verifier, waitingRoom: WaitingRoom(in: app)).add(to: app)
        app.serveBehindGateway(buyers: verifier)
    }
}
