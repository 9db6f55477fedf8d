import ApusApp
import ApusPlacement
import ApusSites

/// The catalog, the stock and its reservations.
struct Inventory: Component {
    static let migrations: [SQLMigration] = InventoryStore.migrations
    static let storage: ComponentStorage = .shop { schema in
        schema.partitioning = InventoryStore.partitioning
        schema.witnessTable = "reservations"
    }
    static let callPolicy: ResiliencePolicy.Configuration? = .callsOfOrders

    static func build(_ app: ComponentContext) throws {
        let tunables = SettingValues(try app.operatorSettings(InventoryTunable.all))
        let (partition, site) = (app.partition, app.site)
        let isHome: Bool = (partition?.number ?? StockPool.home) == StockPool.home
        var shares: StockShares?
        let stock: SharedStock<Product> = app.sharedStock(
            of: Product.self, in: InventoryStore.table(site: isHome ? site?.name : nil, isLender: isHome),
            service: "shop.Inventory", maxQuantity: InventoryService.maxQuantity,
            limits: { InventoryService.lineTerms(tunables) }, needsConfirmation: site != nil
        ) { recall in
            shares = site.map { StockShares(app, at: $0, recall: recall) }
            return shares
        }
        let service = InventoryService(
            database: app.database, tunables: tunables, clock: app.clock, shares: shares, lender: stock.lender,
            borrower: stock.borrower, isMoving: { partition?.isMoving == true }, gate: RetentionGate(in: app))
        let catalogue = ShownCatalogue(of: service, caches: try app.dependency(ShopCaches.dependency))
        if let cache = catalogue.cache { app.run([cache]) }
        app.run([
            app.repeating("expiring reservations", every: .milliseconds(tunables[InventoryTunable.sweepMilliseconds])) {
                try await service.sweep()
            }
        ])
        if let pending = service.editor.pendingStock {
            app.run([
                app.repeatingWhileActive("applying stock changes", every: .milliseconds(250)) {
                    try await pending.applyAll()
                }
            ])
        }

        app.hostSettings.admitOrders()
        app.hostSettings.maxBodyBytes = ImportSettings.maxFileBytes
        InventoryRPC.serve(service, in: app)
        InventoryRoutes(service: service, catalogue: catalogue, gate: OrderGate(partition: partition)).add(to: app)
        // Only the home partition changes the catalog.
        if isHome {
            let merchants = MerchantGuard(in: app, verifier: try app.verifier())
            CatalogRoutes(editor: service.editor, merchants: merchants).add(to: app.router)
            ProductImportRoutes(editor: service.editor, merchants: merchants).add(to: app.router)
        }
        app.serve(shares?.part(of: app))
        app.serveBehindGateway()
    }
}
