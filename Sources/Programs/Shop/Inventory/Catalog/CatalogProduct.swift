/// A product as the merchant sees it. The counters cover all local partitions.
struct CatalogProduct: Codable, Hashable, Sendable {
    /// The maximum lengths, in Unicode scalars.
    static let maxNameLength: Int = 255
    static let maxDescriptionLength: Int = 5_000
    /// The maximum price in cents. The total of the largest cart stays far below the limit of `Int64`.
    static let maxPrice: Int64 = 100_000_000

    let id: String
    var name: String = ""
    var description: String = ""
    var price: Money = .zero
    var currency: String = Money.currency
    var available: Int64 = 0
    var reserved: Int64 = 0
    var sold: Int64 = 0
    var isWithdrawn: Bool = false

    enum CodingKeys: String, CodingKey {
        case id, name, description, price, currency, available, reserved, sold
        case isWithdrawn = "withdrawn"
    }
}

struct ProductPage<Item: Codable & Hashable & Sendable>: Codable, Hashable, Sendable {
    let products: [Item]
    /// Nil on the last page.
    var nextCursor: String?

    enum CodingKeys: String, CodingKey {
        case products
        case nextCursor = "next_cursor"
    }
}
