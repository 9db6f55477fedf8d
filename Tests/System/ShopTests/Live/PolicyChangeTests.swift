import ApusRPC
import AsyncHTTPClient
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    /// Changes the policies of the real shop through the config center. They must take effect without a restart.
    @Suite(.tags(.system)) struct PolicyChangeTests {
        @Test(.timeLimit(.minutes(2)))
        func policiesChangeWhileTheShopRuns() async throws {
            let shop = try await LiveShop()
            try await shop.start()
            let client = HTTPClient(eventLoopGroupProvider: .singleton)
            do {
                try await run(shop, client)
                try await client.shutdown()
            } catch {
                try await client.shutdown()
                Issue.record("\(error)\n\(shop.log)")
            }
        }

        private func run(_ shop: LiveShop, _ client: HTTPClient) async throws {
            let (process, admin) = (shop.processID, try Operator(of: shop, client: client))
            try await admin.makeSignUpCheap()
            let customer = try await Customer("live", client: client, url: shop.url)
            #expect(try await customer.add("nest-box", quantity: 1).status == 200)
            try await checkInboundPolicy(admin, customer)
            try await checkOutboundPolicy(admin, customer)
            #expect(shop.processID == process && shop.isRunning)
            #expect(try await shop.stop() == 0, "\(shop.log)")
        }

        /// Checks the policy for the inventory's incoming requests.
        private func checkInboundPolicy(_ admin: Operator, _ customer: Customer) async throws {
            #expect(try await customer.get("/products").status == 200)
            let hourly: JSONValue = ["permits": 2, "perMilliseconds": 3_600_000]
            try await admin.mustSet("resilience", "inventory-host", to: ["rateLimit": hourly])
            var rejected: Customer.Response?
            try await eventually(within: .seconds(20)) {
                let response = try await customer.get("/products")
                if response.status == 429 { rejected = response }
                return rejected != nil
            }
            let problem = try #require(try rejected?.decode(Problem.self))
            #expect(problem.extensions["policy"] == "rate-limit", "\(problem)")

            // An invalid value is rejected with the field's name, and leaves the policy unchanged.
            let bad = try await admin.set("resilience", "inventory-host", to: ["rateLimit": ["permits": 0]])
            #expect(bad.status == 422 && bad.text.contains("rateLimit.permits"), "\(bad.text)")
            #expect(try await admin.set("resilience", "inventory-host", to: "half a loaf").status == 422)
            #expect(try await admin.set("resilience", "nobody", to: "").status == 404)
            #expect(try await customer.get("/products").status == 429)

            // Another change of the same policy does not refill the rate limiter.
            try await admin.mustSet("resilience", "inventory-host", to: ["rateLimit": hourly, "loadShedding": false])
            for _ in 0..<5 { #expect(try await customer.get("/products").status == 429) }

            #expect(try await admin.reset("resilience", "inventory-host").status == 200)
            try await eventually(within: .seconds(20)) { try await customer.get("/products").status == 200 }
        }

        /// Checks the policy for calls to the inventory. When they fail, the cart shows the last known prices.
        private func checkOutboundPolicy(_ admin: Operator, _ customer: Customer) async throws {
            struct Cart: Decodable {
                let total: Int64
                let degraded: Bool?
            }
            let full = try await customer.get("/cart").decode(Cart.self)
            #expect(full.degraded == nil && full.total > 0)
            try await admin.mustSet(
                "resilience", "inventory", to: ["rateLimit": ["permits": 1, "perMilliseconds": 3_600_000]])
            try await eventually(within: .seconds(20)) {
                try await customer.get("/cart").decode(Cart.self).degraded == true
            }
            #expect(try await customer.get("/cart").decode(Cart.self).total == full.total)
            let rejected = try await customer.order(card: TestCard.approves.rawValue, key: "k")
            let problem = try rejected.decode(Problem.self)
            #expect(rejected.status == 503 && problem.slug == "order-not-taken", "\(rejected.text)")
            #expect(problem.extensions["service"] == "inventory", "\(rejected.text)")
            #expect(problem.extensions["policy"] == "inventory calls rate limit", "\(rejected.text)")

            try await admin.mustSet("resilience", "inventory", to: "")
            try await eventually(within: .seconds(20)) {
                try await customer.get("/cart").decode(Cart.self).degraded == nil
            }
            #expect(try await customer.order(card: TestCard.approves.rawValue, key: "k").status == 201)
        }
    }
}
