import ApusCache
import ApusRPC

/// The products as visitors see them: from the cache, if the shop has one.
struct ShownCatalogue: Sendable {
    private let inventory: InventoryService
    let cache: Cache<[Product]>?

    init(of inventory: InventoryService, caches: ShopCaches) {
        (self.inventory, cache) = (inventory, caches.catalogue(of: inventory))
    }

    func products() async throws -> [Product] {
        guard let cache else { return try await inventory.products() }
        return try await cache.shown("") ?? []
    }

    /// - Throws: `Problem` 404.
    func product(_ typed: String) async throws -> Product {
        guard let cache, let id = Identifiers.productID(typed) else { return try await inventory.product(typed) }
        guard let product = try await cache.shown(id)?.first else { throw InventoryService.noSuchProduct }
        return product
    }
}
