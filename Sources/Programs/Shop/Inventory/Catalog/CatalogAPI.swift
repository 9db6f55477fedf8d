enum CatalogAPI {
    struct NewProduct: Codable, Hashable, Sendable {
        /// Without an ID, the product gets one from its name.
        var id: String?
        var name: String?
        var description: String?
        /// The price in cents.
        var price: Int64?
        /// The available units.
        var stock: Int64?
        var withdrawn: Bool?
    }

    /// Nil leaves a field as it is.
    struct ProductEdit: Codable, Hashable, Sendable {
        var id: String
        var name: String?
        var description: String?
        /// The price in cents.
        var price: Int64?
        /// The available units.
        var stock: Int64?
        var withdrawn: Bool?
    }

    /// It must have exactly one of `set` and `add`.
    struct StockRequest: Codable, Hashable, Sendable {
        var id: String
        var set: Int64?
        var add: Int64?
        var idempotencyKey: String?
    }
}
