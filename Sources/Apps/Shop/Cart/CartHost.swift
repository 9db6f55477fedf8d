import ApusCache
import ApusHosting
import ApusRPC
import ServiceLifecycle

/// Builds an instance of the cart service.
enum CartHost {
    static func make(_ platform: ShopPlatform) -> ServiceHost {
        let verifier = TokenVerifier.make(platform)
        let client = platform.client
        let service = CartService(
            database: platform.data.database, clock: platform.clock,
            display: platform.policy(ShopPolicies.cartPrices, ShopPolicies.display), caches: platform.caches
        ) { ids in
            try await client.call(InventoryRPC.products, ids, of: .inventory).products
        }
        let routes = CartRoutes(service: service, verifier: verifier, door: platform.waitingRoom())
        let services = ([verifier.revocations, service.cache] as [(any Service)?]).compactMap { $0 }
        return platform.host(services: services, rpc: CartRPC.serving(service)) { routes.add(to: $0) }
    }
}
