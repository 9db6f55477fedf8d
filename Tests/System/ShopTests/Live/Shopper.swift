import ApusPrimitives
import ApusResilience
import Foundation
import TestSupport

@testable import shop

/// Orders continuously, and retries with the same idempotency key when there is no response.
struct Shopper: Sendable {
    let customer: Customer
    let record: Record
    let random: SeededRandom

    /// The last product is scarce, so orders compete for it.
    private static let products = [
        "nest-box", "field-guide", "sky-notebook", "enamel-mug", "call-player", "star-map", "first-light-print",
    ]

    /// An order whose bank never responds is retried for up to 23 seconds, and the test must wait for its end. Outside
    /// `make prove`, that card is therefore used only for a shopper's first purchases.
    private static let earlyPurchases: Int = Search.count(8, of: .max)

    /// An order that was placed, and how to repeat it.
    private struct Purchase {
        let key: String
        let card: TestCard
    }

    func shop() async throws {
        var random = random
        var customer = customer
        var purchases: [Purchase] = []
        while !record.isFinished {
            try await fillCart(customer, using: &random)
            let card = Self.card(isEarly: purchases.count < Self.earlyPurchases, using: &random)
            let purchase = Purchase(key: "\(customer.email)-\(purchases.count + 1)", card: card)
            purchases.append(purchase)
            if Int.random(in: 0..<6, using: &random) == 0 {
                let session = customer
                async let twin: Void = place(purchase, session)
                try await place(purchase, customer)
                try await twin
            } else {
                try await place(purchase, customer)
            }
            // One time in four, the cart is changed before the order has taken it, which cancels the order.
            if Int.random(in: 0..<4, using: &random) > 0 { try await waitForCheckout(of: purchase, customer) }
            try await repeatSomething(purchases, &customer, using: &random)
        }
    }

    /// Adds one or two products, after removing the lines that cancelled orders have restored.
    private func fillCart(_ customer: Customer, using random: inout SeededRandom) async throws {
        let cart = try await retrying { try await customer.get("/cart") }.decode(Customer.Cart.self)
        if cart.lines.count > 2 {
            for line in cart.lines { try await retrying { try await customer.takeOut(line.product) } }
        }
        for _ in 0..<Int.random(in: 1...2, using: &random) {
            let product = Self.products.randomElement(using: &random) ?? Self.products[0]
            let quantity = Int.random(in: 1...3, using: &random)
            try await retrying { try await customer.add(product, quantity: quantity) }
        }
    }

    /// Returns a random card. Most are approved; the others are declined, slow, or charged with a lost response.
    private static func card(isEarly: Bool, using random: inout SeededRandom) -> TestCard {
        switch Int.random(in: 0..<40, using: &random) {
        case ..<26: .approves
        case ..<32: .declines
        case ..<34: .isSlow
        case ..<39: .failsAfterCharging
        default: isEarly ? .alwaysFailsAfterCharging : .failsAfterCharging
        }
    }

    private func place(_ purchase: Purchase, _ customer: Customer) async throws {
        let key = purchase.key
        record.attempt(key, of: customer.email)
        let response = try await retrying {
            try await customer.order(card: purchase.card.rawValue, key: key)
        }
        switch response.status {
        case 201, 200: record.accept(key, try response.decode(Customer.Placed.self).id, card: purchase.card)
        case 422 where response.text.contains("empty-cart"):
            // An earlier order took the cart in between.
            if record.order(of: key) != nil { record.contradict("\(key) has an order, and then none") }
        default: record.contradict("\(key): \(response.status) \(response.text)")
        }
    }

    private func waitForCheckout(of purchase: Purchase, _ customer: Customer) async throws {
        guard let id = record.order(of: purchase.key) else { return }
        try await Customer.retryPolicy.run(classify: { $0 is StillOpen ? .retry : .stop }) { _ in
            let phase = try await fetchOrder(id, customer)?.steps?.first?.phase
            if phase == "pending" || phase == "running", !record.isFinished { throw StillOpen() }
        }
    }

    private struct StillOpen: Error {}

    /// Occasionally repeats an old order, reuses its key with another card, reads an order, or renews the session.
    private func repeatSomething(
        _ purchases: [Purchase], _ customer: inout Customer, using random: inout SeededRandom
    ) async throws {
        guard let old = purchases.randomElement(using: &random) else { return }
        switch Int.random(in: 0..<24, using: &random) {
        case 0, 1, 8, 9: try await place(old, customer)
        case 2 where record.order(of: old.key) != nil: try await misuse(old, customer)
        case 3, 4:
            if let id = record.order(of: old.key) { _ = try await fetchOrder(id, customer) }
        case 5: try await refresh(&customer)
        case 6: try await logOut(&customer)
        default: break
        }
    }

    private func fetchOrder(_ id: String, _ customer: Customer) async throws -> Customer.Seen? {
        let response = try await retrying { try await customer.get("/orders/\(id)") }
        guard response.status == 200 else {
            record.contradict("the order \(id) was accepted, and then: \(response.status) \(response.text)")
            return nil
        }
        return try response.decode(Customer.Seen.self)
    }

    private func misuse(_ purchase: Purchase, _ customer: Customer) async throws {
        let other = purchase.card == .approves ? TestCard.declines : .approves
        let response = try await retrying { try await customer.order(card: other.rawValue, key: purchase.key) }
        if response.status != 422 || !response.text.contains("idempotency-key-reuse") {
            record.contradict("\(purchase.key) with another card: \(response.status) \(response.text)")
        }
    }

    /// Refreshes the session. If the response is lost, the token is used up, and the retry ends the session.
    private func refresh(_ customer: inout Customer) async throws {
        let current = customer
        let response = try await retrying { try await current.refresh() }
        if response.status == 200 {
            customer.tokens = try response.decode()
        } else {
            try await customer.logInAgain()
        }
    }

    private func logOut(_ customer: inout Customer) async throws {
        let old = customer
        let disturbances = record.disturbances
        // A 401 means that an earlier attempt logged out and its response was lost.
        let response = try await retrying { try await old.logOut() }
        if response.status != 204, response.status != 401 {
            record.contradict("logout: \(response.status) \(response.text)")
        }
        record.logOut(old.tokens.access)
        try await customer.logInAgain()
        let rejected = try await retrying { try await old.get("/cart") }
        let isCertain = !record.isStoreDown && record.disturbances == disturbances
        if isCertain, rejected.status != 401 { record.contradict("a logged-out token got \(rejected.status)") }
    }

    @discardableResult
    private func retrying(_ call: () async throws -> Customer.Response) async throws -> Customer.Response {
        let response = try await Customer.retrying(onRetry: { record.retried() }, call)
        record.countResponse()
        return response
    }
}
