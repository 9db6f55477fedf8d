import ApusApp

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
    static let reservations = RPCMethod<[String], [AuditExcerpt.Reservation]>("shop.Inventory.Reservations", .safe)
    /// The methods of `WorkingRecords`.
    static let records: RPCMethod<WorkingRecords.Bounds, WorkingRecords.Page> = RPCMethod(
        "shop.Inventory.Records", .safe)
    static let removeRecords: RPCMethod<[WorkingRecords.Record], Int> = RPCMethod(
        "shop.Inventory.RemoveRecords", .idempotent)
}
