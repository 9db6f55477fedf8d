import ApusApp

/// The products and quantities that a user intends to buy. Names and prices come from the inventory.
struct Cart: Codable, Hashable, Sendable {
    typealias Line = StockClaim.Line

    /// The maximum number of different products.
    static let maxLines = 100
    /// The maximum number of units of one product.
    static let maxQuantity: Int64 = 1000

    /// Increases with every change. An order names a version, so that it never buys what the user has not seen.
    let version: Int64
    /// Oldest first.
    let lines: [Line]
}
