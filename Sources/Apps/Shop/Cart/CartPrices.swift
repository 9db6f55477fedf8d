import ApusChannels
import ApusObservability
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
    private let currentCalls = SingleFlight<[String], [Product]>()
    private let shownCalls = SingleFlight<[String], Degradable<KnownProducts.Found>>()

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
        try await Self.share(ids, in: currentCalls) { try await self.fetch(ids) }
    }

    /// Returns the same as `current`, or the last known products while the inventory is unavailable.
    func shown(_ ids: [String]) async throws -> Degradable<KnownProducts.Found> {
        try await Self.share(ids, in: shownCalls) { try await self.fetchOrRecall(ids) }
    }

    private static func share<Value>(
        _ ids: [String], in calls: SingleFlight<[String], Value>, _ call: @escaping @Sendable () async throws -> Value
    ) async throws -> Value {
        // A sampled trace must show its own call.
        if TraceContext.active?.isSampled == true { return try await call() }
        // The first caller's deadline must not fail the others. The call's policies have deadlines of their own.
        return try await calls.run(ids) { try await Deadline.$current.withValue(nil) { try await call() } }
    }

    private func fetch(_ ids: [String]) async throws -> [Product] {
        let found = try await lookUp(ids)
        known.remember(found, at: clock.milliseconds)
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
                KnownProducts.Found(products: try await fetch(ids), asOf: clock.milliseconds)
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
