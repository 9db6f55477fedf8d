/// A change of one product. Nil leaves a field as it is. An unknown ID creates a product, which needs a name and a price.
public struct ProductChange: Hashable, Sendable {
    public enum Stock: Hashable, Sendable {
        /// Sets the available units. Reserved and sold units stay as they are.
        case set(Int64)
        /// Adds to the available units, or removes some if the number is negative.
        case add(Int64)
    }

    /// The normalized ID: see `ProductID.normalized`.
    public var id: String
    public var name: String?
    public var description: String?
    /// The price in cents.
    public var price: Int64?
    public var stock: Stock?
    public var isWithdrawn: Bool?

    public init(
        id: String, name: String? = nil, description: String? = nil, price: Int64? = nil, stock: Stock? = nil,
        isWithdrawn: Bool? = nil
    ) {
        self.id = id
        self.name = name
        self.description = description
        self.price = price
        self.stock = stock
        self.isWithdrawn = isWithdrawn
    }
}

public struct ProductDifference: Hashable, Sendable {
    /// Nil for a new product.
    public let before: CatalogProduct?
    public let after: CatalogProduct

    public init(before: CatalogProduct?, after: CatalogProduct) {
        self.before = before
        self.after = after
    }

    public var isChange: Bool { before != after }
}

public struct ProductChangeError: Error, Hashable, CustomStringConvertible {
    /// The position of the invalid change, from 0.
    public let index: Int
    /// `id`, `name`, `description`, `price` or `stock`.
    public let field: String
    /// The requirement, such as "must be 0 to 100".
    public let detail: String

    public var description: String { "the \(field) \(detail)" }
}
