import ApusApp

/// A change of one product. Nil leaves a field as it is. An unknown ID creates a product, which needs a name and a price.
struct ProductChange: Hashable, Sendable {
    enum Stock: Hashable, Sendable {
        /// Sets the available units. Reserved and sold units stay as they are.
        case set(Int64)
        /// Adds to the available units, or removes some if the number is negative.
        case add(Int64)
    }

    /// The normalized ID: see `Identifiers.productID`.
    var id: String
    var name: String?
    var description: String?
    /// The price in cents.
    var price: Int64?
    var stock: Stock?
    var isWithdrawn: Bool?
}

struct ProductDifference: Hashable, Sendable {
    /// Nil for a new product.
    let before: CatalogProduct?
    let after: CatalogProduct

    var isChange: Bool { before != after }
}

struct ProductChangeError: Error, Hashable, CustomStringConvertible {
    /// The position of the invalid change, from 0.
    let index: Int
    /// `id`, `name`, `description`, `price` or `stock`.
    let field: String
    /// The requirement, such as "must be 0 to 100".
    let detail: String

    var description: String { "the \(field) \(detail)" }
    var problem: Problem { FieldErrors.fail(field, detail) }
}
