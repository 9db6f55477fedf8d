import ApusApp
import ApusStock

/// The catalog, the stock and its reservations. Partition 1 has the catalog, and lends stock to the others.
struct Inventory: Component {
    static let migrations: [SQLMigration] = InventoryStore.migrations + ShopPart.inventory.siteMigrations
    static let partitionKey: PartitionKey? = .user(
        groups: [InventoryStore.reservations, RetentionMarks.partitioning],
        local: [
            "products", "catalog_cursors", "pending_stock", "stock_requests", "retired_stock", "stock_line",
            "stock_loans", "moved_stock",
        ] + ShopPart.inventory.siteTables)
    static let callPolicy: ResiliencePolicy.Configuration = .callsOfOrders

    static func build(_ app: ComponentContext) throws {
        let inventory = InventoryService(in: app)
        serveOrders(inventory, in: app)
        try app.inFirstPartition {
            try serveCatalog(inventory, in: app)
            inventory.editor.expose(in: app)
        }
        app.job(PendingStock.job) { _, _ in try await inventory.editor.pendingStock?.applyAll() }

        let auditor = StockAuditor(database: app.database)
        app.inEachPartition {
            app.serve(InventoryRPC.records) { try await inventory.store.workingRecords.page($0) }
            app.serve(InventoryRPC.removeRecords) { try await inventory.store.workingRecords.remove($0) }
            app.serve(InventoryRPC.reservations) { try await AuditExcerpt.reservations(of: $0, in: app.database) }
            // A move changes the rows of ended orders, so each check would have to count everything.
            app.serve(InventoryRPC.audit) {
                inventory.store.isMoving() ? [] : try await auditor.findings(settledBefore: $0)
            }
        }
    }

    private static func serveOrders(_ inventory: InventoryService, in app: ComponentContext) {
        // The row of an order's reservation makes all three idempotent, so the step needs no barrier.
        app.serveExternal(InventoryRPC.reserve) { goods, _ in
            try await inventory.reserve(goods.lines, for: goods.orderID)
        } confirm: { goods, _ in
            try await inventory.commit(goods.orderID)
        } cancel: { goods, _ in
            try await inventory.release(goods.orderID)
        }
        app.serve(InventoryRPC.takeBack) { goods in
            try await inventory.takeBack(goods.lines, of: goods.orderID)
            return NoContent()
        }
        // A cart gets its prices from its own partition's copy of the catalog.
        app.inEachPartition {
            app.serve(InventoryRPC.products) {
                InventoryAPI.ProductList(products: try await inventory.products(ids: $0, isLocal: true))
            }
        }

        // An operator ends a reservation by hand before resolving its overdue step.
        let orders: Peer = app.optionalPeer(Orders.self)
        app.internalRoutes { router in
            for verb in ["commit", "release"] {
                router.post(RouterPath("/internal/reservations/:order_id/" + verb)) { _, context -> Response in
                    let id: String = try context.identifier("order_id")
                    let reservation: Reservation = try await app.withKey(orders.call(OrderRPC.buyer, id)) {
                        try await verb == "commit" ? inventory.commit(id) : inventory.release(id)
                    }
                    return try Response.json(reservation)
                }
            }
        }
    }

    private static func serveCatalog(_ inventory: InventoryService, in app: ComponentContext) throws {
        let caches: ShopCaches = try app.dependency(ShopCaches.dependency)
        let catalogue = ShownCatalogue(inventory: inventory, cache: caches.catalogue(of: inventory))
        if let cache = catalogue.cache { app.run([cache]) }

        app.expose(InventoryRPC.list, to: .anyone) { try await catalogue.page(ProductQuery($0)) }
        app.configure(InventoryRPC.list, ignoresEmptyParameters: true)
        app.expose(InventoryRPC.product, to: .anyone) { try await catalogue.product(ProductID.inPath($0)) }

        app.serve(InventoryRPC.totals) { InventoryAPI.ProductList(products: try await inventory.products(ids: $0)) }
        app.serve(InventoryRPC.stock) { _ in try await inventory.counters() }
        app.serve(InventoryRPC.restock) { try await inventory.restock($0) }
    }
}

extension InventoryService {
    /// Declares the stock, which the partitions share, and perhaps also several sites.
    fileprivate convenience init(in app: ComponentContext) {
        let tunables = SettingValues(app.settings(InventoryTunable.all))
        let isHome: Bool = app.partition?.number == 1
        var shares: (any SharedSupply)?
        let stock: SharedStock<Product> = app.sharedStock(
            of: Product.self, in: (isHome ? app.topology?.stockTable : nil) ?? InventoryStore.table,
            service: "shop.Inventory", maxQuantity: Self.maxQuantity,
            limits: { InventoryTunable.queue(from: tunables) }, needsConfirmation: app.topology != nil
        ) { recall in
            shares = recall.flatMap { app.topology?.stock(in: app, recall: $0) }
            return shares
        }
        self.init(
            database: app.database, stock: stock, shares: shares, clock: app.clock,
            isMoving: { [partition = app.partition] in partition?.isMoving == true }, gate: RetentionGate(in: app))
    }
}
