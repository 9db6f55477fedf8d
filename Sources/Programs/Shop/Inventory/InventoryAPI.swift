enum InventoryAPI {
    typealias ProductList = ProductPage<Product>

    /// The parameters of a list of products.
    struct Listing: Codable, Hashable, Sendable {
        var limit: Int?
        var cursor: String?
        var search: String?

        enum CodingKeys: String, CodingKey {
            case limit, cursor
            case search = "q"
        }
    }

    /// The stock counters of a product, and the number of orders that wait for its units.
    struct Stock: Codable, Hashable, Sendable {
        let id: String
        let name: String
        let available: Int64
        let reserved: Int64
        let sold: Int64
        let waiting: Int64
    }

    struct Restock: Codable, Hashable, Sendable {
        let productID: String
        let available: Int64
    }
}
