import ApusApp

enum InventoryRPC {
    struct Goods: Codable, Hashable, Sendable, UserKeyed {
        let orderID: String
        let userID: String
        let lines: [Reservation.Line]

        var userKey: String { userID }
    }

    static let list: RPCMethod<InventoryAPI.Listing, InventoryAPI.ProductList> = RPCMethod(
        "shop.Inventory.List", .safe, rest: "GET /products")
    static let product: RPCMethod<String, Product> = RPCMethod(
        "shop.Inventory.Product", .safe, rest: "GET /products/{id}")

    /// Takes the IDs of products, and returns those that exist, with the units of the caller's partition.
    static let products = RPCMethod<[String], InventoryAPI.ProductList>("shop.Inventory.Products", .safe)
    /// Like `products`, with the units of the whole shop. Only the home partition knows those.
    static let totals: RPCMethod<[String], InventoryAPI.ProductList> = RPCMethod("shop.Inventory.Totals", .safe)
    /// Reserves the goods of an order, and then sells or releases them. The try waits while the order is queued for units.
    static let reserve: TCCMethod<Goods> = TCCMethod("shop.Inventory.Reserve")
    /// Puts the goods of a refunded order on sale again, once.
    static let takeBack: RPCMethod<Goods, NoContent> = RPCMethod("shop.Inventory.TakeBack", .idempotent)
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
