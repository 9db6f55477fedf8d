import ApusApp
import ApusPrimitives
import ApusResilience
import ApusSecurity
import Testing

@testable import ApusRPC
@testable import shop

/// What the shop answers while a service is away.
@Suite struct DegradedTests {
    private static let mug = Product(
        id: "mug", name: "Mug", description: "", price: Money(250), currency: "EUR", available: 5)

    @Test func aCartIsShownWithThePricesKnownLastAndNotOrdered() async throws {
        let isAway = Locked(false)
        let clock = MovableClock()
        let service = CartService(database: try await Fixtures.database(CartStore.migrations), clock: clock.clock) {
            ids in
            if isAway.withLock({ $0 }) { throw Problem.unavailable("away", policy: "test") }
            return [Self.mug].filter { ids.contains($0.id) }
        }
        _ = try await service.add(.init(productID: "mug", quantity: 1), to: "u")
        let heard = WallClock.text(milliseconds: clock.milliseconds)
        clock.advance(seconds: 60)
        isAway.withLock { $0 = true }

        let cart = try await service.cart(of: "u")
        #expect(cart.degraded == true && cart.pricedAt == heard && cart.total == Money(250))
        #expect(try await service.add(.init(productID: "mug", quantity: 1), to: "u").total == Money(500))
        await #expect(throws: Problem.unavailable("away", policy: "test")) { try await service.cartToOrder(of: "u") }
        // What was never heard of is not made up.
        await #expect(throws: Problem.unavailable("away", policy: "test")) {
            try await service.add(.init(productID: "pen", quantity: 1), to: "u")
        }
        #expect(service.prices.display.snapshot().counts.degraded == 2)

        isAway.withLock { $0 = false }
        #expect(try await service.cart(of: "u").degraded == nil)
        #expect(try await service.cartToOrder(of: "u").total == Money(500))
    }

    @Test func whatTheInventoryRefusesIsItsAnswer() async throws {
        let service = CartService(database: try await Fixtures.database(CartStore.migrations)) { _ in
            throw Problem.badRequest("no such thing")
        }
        await #expect(throws: Problem.badRequest("no such thing")) {
            try await service.add(.init(productID: "mug", quantity: 1), to: "u")
        }
        #expect(service.prices.display.snapshot().counts.degraded == 0)
    }

    @Test func onlySoManyProductsAreRemembered() {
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
