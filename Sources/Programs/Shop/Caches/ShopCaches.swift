import ApusApp
import ApusCache
import ApusCoordination
import ApusRedis
import ServiceLifecycle

/// The caches of a process. They serve only displayed data; orders always read the databases.
struct ShopCaches: Sendable {
    static let dependency: Dependency<ShopCaches> = Dependency("caches") { app in
        try ShopCaches(at: app.dependency(ShopSettings.dependency).cache, coordination: app.store, logger: app.logger)
    }

    private var redis: RedisClient?
    /// Nil if there are no caches, or if other processes would not see what this one invalidates.
    private var shared: (any CacheStore)?
    private var isOn = false
    private var logger = Logger(label: "shop")

    init() {}

    init(at location: String?, coordination: any CoordinationStore, logger: Logger) throws {
        guard let location else { return }
        (isOn, self.logger) = (true, logger)
        redis = location == ShopSettings.cacheInMemory ? nil : try RedisClient(url: location, logger: logger)
        shared =
            redis.map { RedisStore($0, prefix: "shop:") }
            ?? (coordination is EmbeddedStore ? EmbeddedCacheStore() : nil)
    }

    var services: [any Service] { redis.map { [$0] } ?? [] }

    /// Returns the cache of carts, a `Service` that the caller must run.
    ///
    /// It has no in-process tier, so that every instance sees a change once it is acknowledged.
    func carts(in store: CartStore) -> Cache<Cart>? {
        guard let shared else { return nil }
        var settings = CacheSettings(ttl: .seconds(30), maxWeight: 0)
        // If Redis is unavailable, every read of a traffic peak becomes a load.
        settings.concurrentLoads = .init(maxConcurrent: 256, maxWaiting: settings.maxFlights, maxWait: .seconds(5))
        return Cache("carts", store: shared, settings: settings, logger: logger) { try await store.cart(of: $0) }
    }

    /// Keyed by product ID, or "" for the first page. Stock changes with each order, so entries expire instead of being
    /// invalidated. The result is a `Service`, which the caller must run.
    func catalogue(of inventory: InventoryService) -> Cache<[Product]>? {
        guard isOn else { return nil }
        var settings = CacheSettings(ttl: .seconds(1))
        settings.staleIfError = .seconds(300)
        return Cache("catalogue", store: shared, settings: settings, logger: logger) { id in
            let products =
                id.isEmpty
                ? try await inventory.products(ShownCatalogue.cachedQuery) : try await inventory.products(ids: [id])
            return products.isEmpty ? nil : products
        }
    }
}
