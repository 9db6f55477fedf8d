import ApusRPC

/// The precondition that the cart is still the one that the buyer saw.
struct CartCondition: Codable, Sendable {
    /// The accepted entity tags of the cart; nil accepts any.
    let tags: [String]?
    /// The expected total in minor units; nil accepts any.
    let total: Int64?

    init?(tags: [String]?, total: Int64?) {
        guard tags != nil || total != nil else { return nil }
        (self.tags, self.total) = (tags, total)
    }

    /// Returns 409 `cart-changed` unless the condition holds.
    func rejection(of cart: CartAPI.CartResponse) -> Problem? {
        let actual: Int64 = cart.total.minorUnits
        guard tags?.contains(CartTag.of(cart)) == false || total ?? actual != actual else { return nil }
        return Problem(
            "cart-changed", status: 409, title: "Cart Changed",
            detail: "Your cart or its prices have changed; the total is \(cart.total.text(in: Money.currency)). "
                + "Nothing was ordered or charged.",
            extensions: ["total": .integer(actual)])
    }
}
