struct ProductPage<Item: Codable & Hashable & Sendable>: Codable, Hashable, Sendable {
    let products: [Item]
    /// Nil on the last page.
    var nextCursor: String?

    enum CodingKeys: String, CodingKey {
        case products
        case nextCursor = "next_cursor"
    }
}
