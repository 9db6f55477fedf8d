import ApusApp
import ApusSecurity

/// The RPC methods of the inventory. `commit` and `release` take an order's ID, and are the confirm and cancel of a
/// TCC.
enum InventoryRPC {
    static let products = RPCMethod<[String], InventoryAPI.ProductList>("shop.Inventory.Products", .safe)
    /// Like `products`, with the units of the whole shop. Only the home partition knows those.
    static let totals: RPCMethod<[String], InventoryAPI.ProductList> = RPCMethod("shop.Inventory.Totals", .safe)
    /// The try of a TCC: a reservation without a lease.
    static let reserve = RPCMethod<Fenced<InventoryAPI.ReserveRequest>, Reservation.State>(
        "shop.Inventory.Hold", .idempotent)
    static let commit = RPCMethod<Fenced<String>, Reservation.State>("shop.Inventory.Commit", .idempotent)
    static let release = RPCMethod<Fenced<String>, Reservation.State>("shop.Inventory.Release", .idempotent)
    static let takeBack: RPCMethod<Fenced<InventoryAPI.ReserveRequest>, Reservation.State> = RPCMethod(
        "shop.Inventory.TakeBack", .idempotent)
    static let stock = RPCMethod<NoContent, [InventoryAPI.Stock]>("shop.Inventory.Stock", .safe)
    static let restock = RPCMethod<InventoryAPI.Restock, Product>("shop.Inventory.Restock")
    /// Takes an ID before which all orders have ended.
    static let audit = RPCMethod<String, [Discrepancy]>("shop.Inventory.Audit", .safe)
    /// Takes the IDs of orders.
    static let reservations = RPCMethod<[String], [Books.Reservation]>("shop.Inventory.Reservations", .safe)
    /// The methods of `WorkingRecords`.
    static let records: RPCMethod<WorkingRecords.Bounds, WorkingRecords.Page> = RPCMethod(
        "shop.Inventory.Records", .safe)
    static let removeRecords: RPCMethod<[WorkingRecords.Record], Int> = RPCMethod(
        "shop.Inventory.RemoveRecords", .idempotent)

    static func serve(_ inventory: InventoryService, in app: ComponentContext) {
        let (database, auditor) = (inventory.store.database, StockAuditor(database: inventory.store.database))
        app.serve(records) { try await inventory.store.workingRecords.page($0) }
        app.serve(removeRecords) { try await inventory.store.workingRecords.remove($0) }
        app.serve(stock) { _ in try await inventory.stock() }
        if inventory.borrower == nil { app.serve(restock) { try await inventory.restock($0) } }
        // A move changes the rows of ended orders, so each check would have to count everything.
        app.serve(audit) { inventory.store.isMoving() ? [] : try await auditor.findings(settledBefore: $0) }
        app.serve(reservations) { try await Books.reservations(of: $0, in: database) }
        app.serve(products) {
            InventoryAPI.ProductList(products: try await inventory.products(ids: $0, isLocal: true))
        }
        app.serve(totals) { InventoryAPI.ProductList(products: try await inventory.products(ids: $0)) }
        app.serve(reserveWithLease) { try await inventory.reserve($0.request, token: $0.token, waits: true).state }
        app.serve(reserve) {
            try await inventory.reserve($0.request, token: $0.token, waits: true, isTry: true).state
        }
        app.serve(commit) { try await inventory.commit(orderID: $0.request, token: $0.token).state }
        app.serve(takeBack) { try await inventory.takeBack($0.request, token: $0.token) }
        app.serve(release) { try await inventory.release(orderID: $0.request, token: $0.token).state }
    }
}
