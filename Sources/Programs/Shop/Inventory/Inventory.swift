import ApusApp
import ApusPlacement
import ApusShopImport
import ApusStock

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
        serve(service, in: app)
        app.router.get("/products") { request, _ in
            try Response.json(try await catalogue.page(ProductQuery(request)))
        }
        app.router.get("/products/:id") { _, context in
            try Response.json(try await catalogue.product(try context.productID("id")))
        }
        app.internalRoutes { addInternalRoutes(of: service, gate: OrderGate(partition: partition), to: $0) }
        // Only the home partition changes the catalog.
        if isHome { CatalogRoutes(editor: service.editor).add(to: app.router(for: .merchants(in: app))) }
        shares?.serve(in: app)
        app.serveBehindGateway()
    }

    private static func serve(_ service: InventoryService, in app: ComponentContext) {
        let (database, auditor) = (app.database, StockAuditor(database: app.database))
        app.serve(InventoryRPC.records) { try await service.store.workingRecords.page($0) }
        app.serve(InventoryRPC.removeRecords) { try await service.store.workingRecords.remove($0) }
        app.serve(InventoryRPC.stock) { _ in try await service.stock() }
        if service.borrower == nil { app.serve(InventoryRPC.restock) { try await service.restock($0) } }
        // A move changes the rows of ended orders, so each check would have to count everything.
        app.serve(InventoryRPC.audit) { service.store.isMoving() ? [] : try await auditor.findings(settledBefore: $0) }
        app.serve(InventoryRPC.reservations) { try await AuditExcerpt.reservations(of: $0, in: database) }
        app.serve(InventoryRPC.products) {
            InventoryAPI.ProductList(products: try await service.products(ids: $0, isLocal: true))
        }
        app.serve(InventoryRPC.totals) { InventoryAPI.ProductList(products: try await service.products(ids: $0)) }
        app.serve(InventoryRPC.reserveWithLease) {
            try await service.reserve($0.request, token: $0.token, waits: true).state
        }
        app.serve(InventoryRPC.reserve) {
            try await service.reserve($0.request, token: $0.token, waits: true, isTry: true).state
        }
        app.serve(InventoryRPC.commit) { try await service.commit(orderID: $0.request, token: $0.token).state }
        app.serve(InventoryRPC.takeBack) { try await service.takeBack($0.request, token: $0.token) }
        app.serve(InventoryRPC.release) { try await service.release(orderID: $0.request, token: $0.token).state }
    }

    /// Adds the HTTP equivalents of `InventoryRPC`. The gateway does not route to them.
    private static func addInternalRoutes(
        of service: InventoryService, gate: OrderGate, to router: Router<ServiceContext>
    ) {
        router.get("/internal/products") { request, _ in
            let values = try request.queryValues("ids")
            guard values.count == 1, let list = values.first else {
                throw Problem.badRequest("\"ids\" must be given once.", field: "ids")
            }
            let ids = list.split(separator: ",").map(String.init)
            return try Response.json(InventoryAPI.ProductList(products: try await service.products(ids: ids)))
        }
        router.post("/internal/reservations") { request, context in
            let token = try request.fencingToken()
            let body = try await request.decodeStrictly(as: InventoryAPI.ReserveRequest.self, context: context)
            return try await gate.respond(for: body.orderID) { try await service.reserve(body, token: token) }
        }
        router.post("/internal/reservations/:order_id/commit") { request, context in
            let orderID = try context.identifier("order_id")
            return try await gate.respond(for: orderID) {
                try await service.commit(orderID: orderID, token: try request.fencingToken())
            }
        }
        router.post("/internal/reservations/:order_id/release") { request, context in
            let orderID = try context.identifier("order_id")
            return try await gate.respond(for: orderID) {
                try await service.release(orderID: orderID, token: try request.fencingToken())
            }
        }
    }
}
