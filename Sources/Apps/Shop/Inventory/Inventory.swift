import ApusApp
import ApusPlacement

/// The catalog, the stock and its reservations.
struct Inventory: Component {
    static let migrations: [SQLMigration] = InventoryStore.migrations
    static let storage: ComponentStorage = .shop { schema in
        schema.partitioning = InventoryStore.partitioning
        schema.witnessTable = "reservations"
    }
    static let callPolicy: ResiliencePolicy.Configuration = .callsOfOrders

    static func build(_ app: ComponentContext) throws {
        let tunables = SettingValues(try app.operatorSettings(InventoryTunable.all))
        let (partition, topology) = (app.partition, app.topology)
        let isHome: Bool = (partition?.number ?? StockPool.home) == StockPool.home
        let table: StockTable? = isHome ? topology?.stockTable(isLender: true) : nil
        var shares: (any SharedSupply)?
        let stock: SharedStock<Product> = app.sharedStock(
            of: Product.self, in: table ?? InventoryStore.table(isLender: isHome),
            service: "shop.Inventory", maxQuantity: InventoryService.maxQuantity,
            limits: { InventoryService.lineTerms(tunables) }, needsConfirmation: topology != nil
        ) { recall in
            shares = topology?.stock(in: app, recall: recall)
            return shares
        }
        let service = InventoryService(
            database: app.database, tunables: tunables, clock: app.clock, table: topology?.stockTable(isLender: false),
            shares: shares, lender: stock.lender, borrower: stock.borrower, isMoving: { partition?.isMoving == true },
            gate: RetentionGate(in: app))
        let caches: ShopCaches = try app.dependency(ShopCaches.dependency)
        let catalogue = ShownCatalogue(inventory: service, cache: caches.catalogue(of: service))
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
            let merchants = MerchantGuard(verifier: try app.verifier(), users: app.optionalPeer(Users.self))
            CatalogRoutes(editor: service.editor, merchants: merchants).add(to: app.router)
            ProductImportRoutes(editor: service.editor, merchants: merchants).add(to: app.router)
        }
        shares?.serve(in: app)
        app.serveBehindGateway()
    }
}
