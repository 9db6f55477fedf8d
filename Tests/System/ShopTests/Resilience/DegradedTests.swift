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

    @Test func `the last known prices are as old as the oldest of them`() async throws {
        let (isDown, clock) = (Locked(false), MovableClock())
        let prices = CartPrices(display: ResiliencePolicy("prices", .display), clock: clock.clock) { ids in
            if isDown.withLock({ $0 }) { throw Problem.unavailable("down") }
            return ids.map { Product(id: $0, name: $0, description: "", price: .zero, currency: "EUR", available: 1) }
        }
        let first = try await prices.shown(["mug"]).value.asOf
        clock.advance(seconds: 60)
        _ = try await prices.shown(["pen"])
        isDown.withLock { $0 = true }
        #expect(try await prices.shown(["pen", "mug"]).value.asOf == first)
        await #expect(throws: Problem.unavailable("down")) { try await prices.shown(["pen", "cap"]) }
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
}
