/// The reason why a claim got no units.
public enum StockError: Error, Hashable, Sendable {
    /// Too few units of a product are available.
    case outOfStock(Shortage)
    /// The table has no row with this ID.
    case unknownProduct(String)
    /// The home partition has not decided yet, so the claim should be repeated.
    case unconfirmed

    /// The state of a product that has too few units for a claim.
    public struct Shortage: Codable, Hashable, Sendable {
        /// The `id` of the product.
        public let productID: String
        /// The units that the claim needs.
        public let requested: Int64
        /// The available units for which no earlier claim waits.
        public let available: Int64
        /// Whether there would be enough if other claims were cancelled.
        public let mayPass: Bool
        /// The number of earlier claims in the product's queue.
        public let claimsAhead: Int64
        /// The claim's position in the queue, from 1, or nil if it is not queued.
        public var position: Int64?
        /// Whether other partitions may have the units, so that the claim must not be rejected.
        public var isUnconfirmed: Bool = false
    }
}
