import ApusApp
import ApusCache
import ApusHosting
import ApusResilience
import ServiceLifecycle

/// Builds an instance of the inventory.
enum InventoryHost {
    static func build(_ platform: ShopPlatform) {
        let config = platform.config()
        let shares = platform.site.map { StockShares(platform, at: $0) }
        let service = InventoryService(
            database: platform.data.database, tunables: SettingValues(config),
            clock: platform.clock, shares: shares)
        let catalogue = ShownCatalogue(of: service, caches: platform.caches)
        var services: [any Service] = [config] + service.upkeep(time: .continuous, logger: platform.logger)
        if let cache = catalogue.cache { services.append(cache) }
        platform.serve(services: services, rpc: InventoryRPC.serving(service), site: shares?.part(of: platform)) {
            InventoryRoutes(service: service, catalogue: catalogue).add(to: $0)
        }
    }
}
