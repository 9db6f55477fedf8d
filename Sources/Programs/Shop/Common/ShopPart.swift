import ApusApp

/// The names of the components, for code that treats them as data.
enum ShopPart: String, CaseIterable, Sendable {
    case user, auth, cart, inventory, payment, mail, order, dashboard

    /// The components that have a database and an instance in every partition, in the order of their start.
    static let partitioned: [ShopPart] = [.cart, .inventory, .payment, .order]

    var schema: DatabaseSchema { DataLayout.shop.schemas.filter { $0.name == rawValue }[0] }
}
