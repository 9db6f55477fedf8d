import ApusApp
import ApusCache
import ApusHosting
import ApusPlacement
import ApusRPC
import ApusResilience
import ServiceLifecycle

/// Builds an instance of the inventory.
enum InventoryHost {
    static func build(_ platform: ShopPlatform) {
        let config = platform.config()
        let database = platform.data.database
        let partition = platform.app.partition
        let borrower = partition.flatMap { Self.borrower(in: $0, platform) }
        let recall = partition.flatMap { Self.recall(in: $0, platform) }
        let shares = borrower == nil ? platform.site.map { StockShares(platform, at: $0, recall: recall) } : nil
        let service = InventoryService(
            database: database, tunables: SettingValues(config), clock: platform.clock, shares: shares,
            lender: recall.map { StockLender(database: database, recall: $0, shares: shares) }, borrower: borrower,
            isMoving: { partition?.isMoving == true })
        let catalogue = ShownCatalogue(of: service, caches: platform.caches)
        var services: [any Service] = [config] + service.upkeep(time: .continuous, logger: platform.logger)
        if let cache = catalogue.cache { services.append(cache) }
        if let borrower { services.append(borrower.exchanges(logger: platform.logger)) }
        platform.serve(services: services, rpc: InventoryRPC.serving(service), site: shares?.part(of: platform)) {
            InventoryRoutes(service: service, catalogue: catalogue, gate: OrderGate(partition: partition)).add(to: $0)
        }
    }

    private static func borrower(in partition: Partition, _ platform: ShopPlatform) -> StockBorrower? {
        guard partition.number != StockPool.home else { return nil }
        let borrower = StockBorrower(
            partition.number, database: platform.data.database, isSite: platform.site != nil,
            isLeaving: { partition.isVacated },
            call: { [client = platform.client] request in
                try await client.call(InventoryRPC.borrow, request, of: .inventory, at: .partition(StockPool.home))
            })
        partition.beforeRemoval { partition.isVacated ? try await borrower.sync() : false }
        return borrower
    }

    private static func recall(in partition: Partition, _ platform: ShopPlatform) -> StockRecall? {
        guard partition.number == StockPool.home else { return nil }
        return StockRecall(
            database: platform.data.database, borrowers: { partition.members.filter { $0 != StockPool.home } },
            sync: { [client = platform.client] number in
                _ = try await client.call(InventoryRPC.sync, NoContent(), of: .inventory, at: .partition(number))
            })
    }
}
