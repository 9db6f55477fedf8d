import ApusApp
import ApusPrimitives
import ApusResilience
import ApusSecurity
import Testing

@testable import ApusRPC
@testable import shop

/// Tests the shop's responses while a service is unavailable.
@Suite struct DegradedTests {
    private static let mug = Product(
        id: "mug", name: "Mug", description: "", price: Money(250), currency: "EUR", available: 5)

    @Test func `a cart is shown with the last known prices, but cannot be ordered`() async throws {
        let isDown = Locked(false)
        let clock = MovableClock()
        let service = CartService(database: try await Fixtures.database(CartStore.migrations), clock: clock.clock) {
            ids in
            if isDown.withLock({ $0 }) { throw Problem.unavailable("down", policy: "test") }
            return [Self.mug].filter { ids.contains($0.id) }
        }
        _ = try await service.add(.init(productID: "mug", quantity: 1), to: "u")
        let fetchedAt = WallClock.text(milliseconds: clock.milliseconds)
        clock.advance(seconds: 60)
        isDown.withLock { $0 = true }

        let cart = try await service.cart(of: "u")
        #expect(cart.degraded == true && cart.pricedAt == fetchedAt && cart.total == Money(250))
        #expect(try await service.add(.init(productID: "mug", quantity: 1), to: "u").total == Money(500))
        await #expect(throws: Problem.unavailable("down", policy: "test")) { try await service.cartToOrder(of: "u") }
        // A product that was never fetched has no fallback.
        await #expect(throws: Problem.unavailable("down", policy: "test")) {
            try await service.add(.init(productID: "pen", quantity: 1), to: "u")
        }
        #expect(service.prices.display.snapshot().counts.degraded == 2)

        isDown.withLock { $0 = false }
        #expect(try await service.cart(of: "u").degraded == nil)
        #expect(try await service.cartToOrder(of: "u").total == Money(500))
    }

    @Test func `a rejection by the inventory has no fallback`() async throws {
        let service = CartService(database: try await Fixtures.database(CartStore.migrations)) { _ in
            throw Problem.badRequest("no such thing")
        }
        await #expect(throws: Problem.badRequest("no such thing")) {
            try await service.add(.init(productID: "mug", quantity: 1), to: "u")
        }
        #expect(service.prices.display.snapshot().counts.degraded == 0)
    }

    @Test func `the cache of known products is bounded`() {
        let known = KnownProducts()
        func product(_ id: String, _ price: Int64) -> Product {
            Product(id: id, name: id, description: "", price: Money(price), currency: "EUR", available: 1)
        }
        for number in (0...KnownProducts.maxKnown).reversed() {
            known.remember([product("p\(number)", 1)], at: 2 - Int64(number))
        }
        let remaining = (0...KnownProducts.maxKnown).filter { known.find(["p\($0)"]) != nil }
        #expect(remaining.count == KnownProducts.maxKnown / 2 + 1)
        #expect(known.find(["p\(KnownProducts.maxKnown)"]) == nil)
        known.remember([product("p0", 2)], at: 5)
        #expect(known.find(["p0"])?.products.first?.price == Money(2))
        #expect(known.find(["p0", "p1"])?.asOf == 1, "as old as the oldest")
    }
}
