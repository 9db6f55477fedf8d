/// The OAuth scopes that a user can grant to a client.
enum ShopScope: String, CaseIterable {
    case profile, cart, orders, merchant

    /// The text on the login page.
    var explanation: String {
        switch self {
        case .profile: "See your name and e-mail address"
        case .cart: "See and change your cart"
        case .orders: "See your orders and place new ones"
        case .merchant: "Manage the products and all orders, if you are a merchant"
        }
    }
}
