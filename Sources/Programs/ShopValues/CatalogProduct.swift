/// A product as the merchant sees it. The counters cover all local partitions.
public struct CatalogProduct: Codable, Hashable, Sendable {
    /// The maximum lengths, in Unicode scalars.
    public static let maxNameLength: Int = 255
    public static let maxDescriptionLength: Int = 5_000
    /// The maximum price in cents. The total of the largest cart stays far below the limit of `Int64`.
    public static let maxPrice: Int64 = 100_000_000
    /// The maximum number of available units that a merchant can set.
    public static let maxStock: Int64 = 1_000_000_000

    public let id: String
    public var name: String
    public var description: String
    public var price: Money
    public var currency: String
    public var available: Int64
    public var reserved: Int64
    public var sold: Int64
    public var isWithdrawn: Bool

    enum CodingKeys: String, CodingKey {
        case id, name, description, price, currency, available, reserved, sold
        case isWithdrawn = "withdrawn"
    }

    public init(
        id: String, name: String = "", description: String = "", price: Money = .zero,
        currency: String = Money.currency, available: Int64 = 0, reserved: Int64 = 0, sold: Int64 = 0,
        isWithdrawn: Bool = false
    ) {
        self.id = id
        self.name = name
        self.description = description
        self.price = price
        self.currency = currency
        self.available = available
        self.reserved = reserved
        self.sold = sold
        self.isWithdrawn = isWithdrawn
    }
}
