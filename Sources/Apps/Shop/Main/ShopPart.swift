/// What a `shop` process can run: seven services, the page and the door in front of them.
enum ShopPart: String, CaseIterable, Sendable {
    case user, auth, cart, inventory, payment, mail, order, dashboard, gateway

    /// Every part that registers itself and may run several instances: all but the gateway, which owns the one port.
    static let services = allCases.filter { $0 != .gateway }

    /// The parts that have a database and an instance in every partition, in the order of their start.
    static let partitioned: [ShopPart] = [.cart, .inventory, .payment, .order]

    static let names = allCases.map(\.rawValue).joined(separator: ", ")
}
