import ApusApp
import ApusCluster
import ApusConsistency
import ApusHTTP
import ApusMesh
import ApusPlacement
import ApusSites

/// The carts, priced by the inventory.
struct Carts: Component {
    static let name: String = "cart"
    static let migrations: [SQLMigration] = CartStore.migrations
    static let storage: ComponentStorage = .shop { $0.partitioning = CartStore.partitioning }
    static let callPolicy: ResiliencePolicy.Configuration? = .callsOfOrders
    static let policies: [String] = ["cart-waiting-room", "cart-prices"]

    static func build(_ app: ComponentContext) throws {
        let inventory: Peer = app.optionalPeer(Inventory.self)
        let (site, replication) = (app.site, try app.dependency(ShopSettings.dependency).carts)
        let certificate: SharedCertificate? = try app.cluster.credentials?.certificate
        let peers: [CRDTPeer]? =
            site?.network.peers() ?? replication?.peers.map { $0.connection(certificate: certificate) }
        let replica: CartReplica? = peers.map {
            CartReplica(
                database: app.database, partition: app.partition, storeDatabase: app.firstPartitionDatabase, peers: $0,
                activity: site?.activity, settings: site == nil ? CRDTStoreSettings() : ShopPart.cart.siteStoreSettings,
                clock: app.clock, logger: app.logger)
        }
        let totals: CartService.ProductLookup = {
            try await inventory.call(InventoryRPC.totals, $0, at: .partition(StockPool.home)).products
        }
        let service = CartService(
            database: app.database, clock: app.clock, display: app.policy("cart-prices", .display),
            caches: try app.dependency(ShopCaches.dependency), replica: replica, partition: app.partition,
            gate: RetentionGate(in: app), lookUp: { try await inventory.call(InventoryRPC.products, $0).products },
            totals: app.partition == nil && site == nil ? nil : totals)
        if let cache = service.cache { app.run([cache]) }
        app.run(replica?.services(listeningAt: replication?.address(of: app.instance), certificate: certificate) ?? [])

        let verifier: TokenVerifier = try app.verifier()
        CartRPC.serve(service, in: app)
        CartRoutes(service: service, verifier: verifier, door: WaitingRoom(in: app)).add(to: app)
        if let site, let replica { app.serve(SiteCarts.part(replica, at: site, logger: app.logger)) }
        app.serveBehindGateway(buyers: verifier)
    }
}
