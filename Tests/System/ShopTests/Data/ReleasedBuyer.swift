import AsyncHTTPClient
import TestSupport
import Testing

@testable import shop

/// A buyer in a released shop. Ada's cart is empty, and all others have three enamel mugs in theirs.
struct ReleasedBuyer {
    let name: String
    /// The total and the final status of each order, newest first.
    let orders: [String]
    /// Whether the oldest order has the idempotency key `first`.
    var hasKey: Bool = true

    func logIn(at shop: LiveShop) async throws -> Customer { try await Customer(name, client: .shared, url: shop.url) }

    /// Waits until the orders have ended, checks them with the cart and the key, and returns them.
    @discardableResult
    func check(as customer: Customer) async throws -> [OrderAPI.OrderResponse] {
        var found: [OrderAPI.OrderResponse] = []
        try await eventually {
            found = try await customer.getWhenReady("/orders").decode(OrderAPI.ListResponse.self).orders
            guard let open = found.first(where: { $0.status == .pending }) else { return true }
            _ = try await customer.get("/orders/\(open.id)?wait_ms=5000")
            return false
        }
        #expect(found.map { "\($0.total) \($0.status.rawValue)" } == orders, "\(name)")
        let cart = try await customer.getWhenReady("/cart")
        #expect(try cart.decode(Customer.Cart.self).lines.map(\.product) == (name == "ada" ? [] : ["enamel-mug"]))
        #expect(name == "ada" || cart.text.contains(#""quantity":3"#))
        guard hasKey else { return found }
        let repeated = try await Customer.retrying {
            try await customer.order(card: TestCard.approves.rawValue, key: "first")
        }
        #expect(try repeated.status == 200 && repeated.decode(Customer.Placed.self).id == found.last?.id, "\(name)")
        return found
    }
}

extension Customer {
    /// Repeats a request while a partition is still starting, or a site lacks the signing keys of another.
    func getWhenReady(_ path: String, token: String? = nil) async throws -> Response {
        try await Self.retrying(also: [401]) { try await get(path, token: token) }
    }
}
