import ApusRPC
import ApusResilience
import ApusSecurity

/// Gets names and prices from the inventory. Concurrent requests for the same products share one call.
final class CartPrices: Sendable {
    /// For the calls whose result is only displayed.
    let display: ResiliencePolicy
    private let clock: WallClock
    private let lookUp: @Sendable ([String]) async throws -> [Product]
    private let known = KnownProducts()
    private let currentCalls = SharedLookups()
    private let shownCalls = SharedLookups()

    init(
        display: ResiliencePolicy, clock: WallClock, lookUp: @escaping @Sendable ([String]) async throws -> [Product]
    ) {
        self.display = display
        self.clock = clock
        self.lookUp = lookUp
    }

    /// The number of requests that wait for a shared call.
    var waiting: Int { currentCalls.waiting + shownCalls.waiting }

    /// Returns those of the products that exist.
    ///
    /// - Throws: the inventory's error.
    func current(_ ids: [String]) async throws -> [Product] {
        try await currentCalls.run(ids) { .full(try await self.fetch(ids)) }.value.products
    }

    /// Returns the same as `current`, or the last known products while the inventory is unavailable.
    func shown(_ ids: [String]) async throws -> Degradable<KnownProducts.Found> {
        try await shownCalls.run(ids) { try await self.fetchOrRecall(ids) }
    }

    private func fetch(_ ids: [String]) async throws -> KnownProducts.Found {
        let found = KnownProducts.Found(products: try await lookUp(ids), asOf: clock.milliseconds)
        known.remember(found.products, at: found.asOf)
        return found
    }

    private func fetchOrRecall(_ ids: [String]) async throws -> Degradable<KnownProducts.Found> {
        do {
            return try await display.run(
                .safe, answers: Self.isUnavailable,
                fallback: { error in
                    guard let found = known.find(ids) else { throw error }
                    return found
                }
            ) { _ in
                try await fetch(ids)
            }
        } catch let error as ResilienceError where error.code == .fallbackFailed {
            throw error.cause ?? error
        }
    }

    /// A rejection by the inventory is its response; only without one are the last known products used.
    private static func isUnavailable(_ error: any Error) -> Bool {
        if let problem = error as? Problem { return problem.status >= 500 || problem.status == 429 }
        return Fallback.answers(error)
    }
}
