import ApusSQL

/// A purchase, with the prices at the time when it was placed.
struct Order: Codable, Sendable, Equatable {
    enum Status: String, Sendable, Codable, CaseIterable, SQLDecodable {
        /// Accepted, with a running saga. It becomes `confirmed` or `cancelled`.
        case pending
        /// Paid, and its goods have left the stock. Final, unless it is refunded.
        case confirmed
        /// Final. The money, the stock and the cart were returned, although a refund may omit the last two.
        case cancelled
    }

    let id: String
    let userID: String
    var status: Status
    /// The reason for a cancellation, which is shown to the customer.
    var reason: String?
    /// In minor units of `currency`.
    let total: Int64
    let currency: String
    let lines: [OrderLine]
    /// Milliseconds since 1970.
    let createdAt: Int64

    var quantities: [StockClaim.Line] { lines.map { StockClaim.Line(productID: $0.productID, quantity: $0.quantity) } }
}

/// A line of an order, with the product's name and price at the time when the order was placed.
struct OrderLine: Codable, Sendable, Equatable {
    let productID: String
    let name: String
    let unitPrice: Int64
    let quantity: Int64
    let total: Int64

    enum CodingKeys: String, CodingKey {
        case name
        case productID = "product_id"
        case quantity
        case total
        case unitPrice = "unit_price"
    }
}

extension [OrderLine] {
    /// Returns the reason for a cancellation, in which a product has its name instead of its ID.
    func namingProduct(in reason: String) -> String {
        guard let line = first(where: { reason.contains("“\($0.productID)”") }) else { return reason }
        return reason.replacing("“\(line.productID)”", with: "“\(line.name)”")
    }
}
