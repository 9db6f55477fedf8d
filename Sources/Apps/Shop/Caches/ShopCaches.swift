import ApusApp
import ApusCache
import ApusCoordination
import ApusRedis
import ServiceLifecycle

/// The caches of a process. Only what is displayed or checked comes from them: orders read the databases.
struct ShopCaches: Sendable {
    /// Whether a session has ended; nil like `carts`.
    private(set) var revokedSessions: Cache<Bool>?
    private var redis: RedisClient?
    /// Nil if there are no caches, or if other processes would not see what this one invalidates.
    private var shared: (any CacheStore)?
    private var isOn = false
    private var logger = Logger(label: "shop")

    init() {}

    init(_ settings: RunSettings, coordination: any CoordinationStore, logger: Logger) throws {
        guard let place = settings.cache else { return }
        (isOn, self.logger) = (true, logger)
        redis = place == RunSettings.cacheInMemory ? nil : try RedisClient(url: place, logger: logger)
        shared =
            redis.map { RedisStore($0, prefix: "shop:") } ?? (settings.controlPlane == nil ? EmbeddedCacheStore() : nil)
        revokedSessions = exact("revoked") {
            try await Revocations.isPublished($0, in: coordination, prefix: ShopTokens.revocationPrefix)
        }
    }

    /// What runs as long as the process does.
    var services: [any Service] { ([redis, revokedSessions] as [(any Service)?]).compactMap { $0 } }

    /// It is a `Service`: hand it to `serve`.
    func carts(in store: CartStore) -> Cache<Cart>? {
        exact("carts") { try await store.cart(of: $0) }
    }

    /// By the ID of one product, or "" for the first page. Stock changes with each order, so entries expire and are not invalidated.
    /// It is a `Service`: hand it to `serve`.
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

    /// Keeps nothing in the process, so a change shows on every instance as soon as it is answered.
    private func exact<Value>(_ name: String, load: @escaping @Sendable (String) async throws -> Value?) -> Cache<
        Value
    >? {
        var settings = CacheSettings(ttl: .seconds(30), maxWeight: 0)
        // Without Redis, all of a rush comes through here.
        settings.concurrentLoads = .init(maxConcurrent: 256, maxWaiting: settings.maxFlights, maxWait: .seconds(5))
        return shared.map { Cache(name, store: $0, settings: settings, logger: logger, load: load) }
    }
}
