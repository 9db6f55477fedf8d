import ApusCache

/// The products as visitors see them: from the cache, if the shop has one.
struct ShownCatalogue: Sendable {
    /// The beginning of the list, which the cache holds.
    static let cachedQuery = ProductQuery(limit: 100)

    let inventory: InventoryService
    let cache: Cache<[Product]>?

    /// Returns a page. Only the first is cached, because the cache keys of all others would be user input.
    func page(_ query: ProductQuery) async throws -> InventoryAPI.ProductList {
        if let cache, query.cursor == nil, query.search == nil {
            let rows: [Product] = try await cache.shown("") ?? []
            if min(query.limit, rows.count) <= Self.cachedQuery.limit { return query.page(of: rows) }
        }
        return query.page(of: try await inventory.products(query))
    }

    /// - Throws: `Problem` 404, also for a withdrawn product.
    func product(_ id: String) async throws -> Product {
        let found: Product? = if let cache { try await cache.shown(id)?.first } else { try await inventory.product(id) }
        guard let found, found.withdrawn != true else { throw InventoryService.noSuchProduct }
        return found
    }
}
