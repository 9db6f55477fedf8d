import ApusApp

/// Selects a page of products, in the order in which they were added.
struct ProductQuery: Hashable, Sendable {
    static let maxLimit: Int = 1_000

    var limit: Int = Self.maxLimit
    /// The ID of the last product on the previous page. It stays valid, because products are never deleted.
    var cursor: String?
    /// The words that the ID or the name must contain, as `SearchWord` compares them.
    var search: String?

    /// Returns the products of the page, and one more if another page follows.
    ///
    /// - Throws: `Problem` 400 naming the parameter.
    func rows(includingWithdrawn: Bool, _ connection: any SQLConnection) throws -> [Product] {
        var condition: SQLQuery = includingWithdrawn ? "1 = 1" : "withdrawn = 0"
        if let cursor {
            guard ProductID.isValid(cursor),
                let position: Int64 = try connection.queryValue("SELECT position FROM products WHERE id = \(cursor)")
            else { throw Problem.badRequest("\"cursor\" must be the next_cursor of a page.", field: "cursor") }
            condition = "\(condition) AND (position, id) > (\(position), \(cursor))"
        }
        let text = search ?? ""
        guard text.unicodeScalars.count <= CatalogProduct.maxNameLength, !text.utf8.contains(0) else {
            throw Problem.badRequest(
                "\"q\" must be text of at most \(CatalogProduct.maxNameLength) characters.", field: "q")
        }
        for word in SearchWord.words(in: text) { condition = "\(condition) AND \(word.condition)" }
        return try connection.query(
            "SELECT \(Product.columns) FROM products WHERE \(condition) ORDER BY position, id LIMIT \(limit + 1)"
        ).map(Product.init)
    }

    func page(of rows: [Product]) -> InventoryAPI.ProductList {
        let products = Array(rows.prefix(limit))
        return InventoryAPI.ProductList(products: products, nextCursor: rows.count > limit ? products.last?.id : nil)
    }
}

extension ProductQuery {
    /// - Throws: `Problem` 400 naming the parameter.
    init(_ listing: InventoryAPI.Listing) throws {
        limit = listing.limit ?? Self.maxLimit
        guard (1...Self.maxLimit).contains(limit) else {
            throw Problem.badRequest("\"limit\" must be a whole number from 1 to \(Self.maxLimit).", field: "limit")
        }
        // A form sends its blank fields too.
        cursor = listing.cursor.flatMap { $0.isEmpty ? nil : $0 }
        search = listing.search.flatMap { $0.isEmpty ? nil : $0 }
    }
}
