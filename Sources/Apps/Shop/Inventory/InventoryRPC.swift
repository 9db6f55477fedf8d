import ApusRPC

/// What the cart and the order service call of the inventory. `commit` and `release` take an order's ID.
enum InventoryRPC {
    static let products = RPCMethod<[String], InventoryAPI.ProductList>("shop.Inventory.Products", .safe)
    static let reserve = RPCMethod<Fenced<InventoryAPI.ReserveRequest>, Reservation.State>(
        "shop.Inventory.Reserve", .idempotent)
    static let commit = RPCMethod<Fenced<String>, Reservation.State>("shop.Inventory.Commit", .idempotent)
    static let release = RPCMethod<Fenced<String>, Reservation.State>("shop.Inventory.Release", .idempotent)

    static func serving(_ inventory: InventoryService) -> RPCService {
        RPCService("shop.Inventory") { service in
            service.on(products) { InventoryAPI.ProductList(products: try await inventory.products(ids: $0)) }
            service.on(reserve) { try await inventory.reserve($0.request, token: $0.token).state }
            service.on(commit) { try await inventory.commit(orderID: $0.request, token: $0.token).state }
            service.on(release) { try await inventory.release(orderID: $0.request, token: $0.token).state }
        }
    }
}
