import ApusApp
import ApusRPC
import ApusSQL
import TestSupport
import Testing

@testable import shop

struct OrderDraftTests {
    @Test func `a draft that a crash has left becomes an order unless its cart has changed`() async throws {
        try await ServiceBench.run([.user, .auth, .inventory, .cart, .payment, .order]) { bench in
            let database = bench.database(.order)
            let old = try await Self.draft(of: "ada", secondsAgo: 60, at: bench)
            let beforeClockStep = try await Self.draft(of: "bob", secondsAgo: -7_200, at: bench)
            let outdated = try await Self.draft(of: "eve", secondsAgo: 60, at: bench)
            _ = try await Self.addMug(token: outdated.token, at: bench)
            try await database.transaction { connection in
                for left in [old, beforeClockStep, outdated] { try left.draft.insert(in: connection) }
            }
            try await eventually { try await database.query("SELECT user_id FROM order_drafts").isEmpty }

            for (left, isOrdered) in [(old, true), (beforeClockStep, true), (outdated, false)] {
                let list = try await bench.call("GET", .order, "/orders", token: left.token)
                #expect(
                    try list.decode(as: Customer.Page.self).orders.map(\.id) == (isOrdered ? [left.draft.order.id] : [])
                )
                let cart = try await bench.call("GET", .cart, "/cart", token: left.token)
                #expect(try cart.decode(as: CartAPI.CartResponse.self).lines.map(\.quantity) == (isOrdered ? [] : [2]))
            }
        }
    }

    private static func addMug(token: String, at bench: ServiceBench) async throws -> CartAPI.CartResponse {
        let added = try await bench.call(
            "POST", .cart, "/cart", token: token, json: ["product_id": "enamel-mug", "quantity": 1])
        return try added.decode()
    }

    /// Signs a user up, and returns a draft for a cart with one mug.
    private static func draft(of name: String, secondsAgo: Int64, at bench: ServiceBench) async throws
        -> (draft: OrderDraft, token: String)
    {
        let (user, tokens) = try await bench.newUser("\(name)@example.org")
        let cart = try await addMug(token: tokens.accessToken, at: bench)
        let card = try await bench.call(
            "POST", .payment, "/internal/cards", json: ["card_number": .string(TestCard.approves.rawValue)])
        let then = MovableClock(milliseconds: bench.clock.milliseconds - secondsAgo * 1000)
        let order = Order(
            id: Identifiers.next(at: then.clock), userID: user, status: .pending, total: cart.total.minorUnits,
            currency: Money.currency, lines: cart.orderLines, createdAt: then.milliseconds)
        let state = OrderSagaState(
            order, cartVersion: cart.version,
            cardToken: try card.decode(as: PaymentAPI.CardResponse.self).cardToken)
        return (OrderDraft(order: order, state: state, key: nil, fingerprint: []), tokens.accessToken)
    }
}
