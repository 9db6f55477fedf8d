enum CatalogAPI {
    /// The body of `POST /admin/products` and `PATCH /admin/products/{id}`.
    struct ProductRequest: Codable, Hashable, Sendable {
        /// A new product without an ID gets one from its name.
        var id: String?
        var name: String?
        var description: String?
        /// The price in cents.
        var price: Int64?
        /// The available units.
        var stock: Int64?
        var withdrawn: Bool?

        func change(of id: String) -> ProductChange {
            ProductChange(
                id: id, name: name, description: description, price: price, stock: stock.map { .set($0) },
                isWithdrawn: withdrawn)
        }
    }

    /// The body of `POST /admin/products/{id}/stock`, which must have exactly one field.
    struct StockRequest: Codable, Hashable, Sendable {
        var set: Int64?
        var add: Int64?
    }
}
