/// A request for units of one or more products, which gets all of them or none.
public struct StockClaim: Codable, Sendable {
    /// A number of units of one product.
    public struct Line: Codable, Hashable, Sendable {
        /// The `id` of a row in the `StockTable`.
        public let productID: String
        /// The number of units, at least 1.
        public let quantity: Int64

        enum CodingKeys: String, CodingKey {
            case productID = "product_id"
            case quantity
        }

        /// Creates a line.
        public init(productID: String, quantity: Int64) {
            self.productID = productID
            self.quantity = quantity
        }
    }

    let id: String?
    let lines: [Line]
    let waits: Bool

    /// Creates a claim.
    ///
    /// - Parameters:
    ///   - id: the key by which queues are sorted, so it should grow with time. Nil comes after all queued claims.
    ///   - lines: at most 100, with each product once.
    ///   - waits: whether the claim joins a queue if it gets nothing. It must then be repeated at least every 15 seconds.
    public init(id: String?, lines: [Line], waits: Bool) {
        self.id = id
        self.lines = lines
        self.waits = waits
    }
}
