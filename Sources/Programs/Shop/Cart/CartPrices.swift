import ApusApp
import ApusCache
import ApusChannels
import ApusObservability
import ApusSecurity

/// Gets names and prices from the inventory. Concurrent requests for the same products share one call.
final class CartPrices: Sendable {
    struct Found: Sendable, Equatable {
        let products: [Product]
        /// The time when the oldest of the products was received, in milliseconds since 1970.
        let asOf: Int64
    }

    private typealias Prices = Degradable<Found>
    private typealias Calls = SingleFlight<[String], Prices>

    /// Ends a call that hangs although an operator has removed the deadlines of its policies.
    private static let maxDuration = Duration.seconds(30)

    /// The policy for calls whose result is only displayed.
    let display: ResiliencePolicy
    private let clock: WallClock
    private let lookUp: @Sendable ([String]) async throws -> [Product]
    /// The last known products, for when the inventory is unavailable.
    private let known: LocalCache<String, (product: Product, asOf: Int64)> = LocalCache(maxWeight: 1_000)
    private let currentCalls = Calls()
    private let shownCalls = Calls()

    init(
        display: ResiliencePolicy, clock: WallClock, lookUp: @escaping @Sendable ([String]) async throws -> [Product]
    ) {
        self.display = display
        self.clock = clock
        self.lookUp = lookUp
    }

    /// The number of requests that wait for a shared call.
    var waiting: Int { currentCalls.waiting + shownCalls.waiting }

    /// Returns those of the products that exist, as the inventory had them at some time during this call.
    ///
    /// - Throws: the inventory's error.
    func current(_ ids: [String]) async throws -> [Product] {
        try await share(ids, in: currentCalls) { [self] in
            // A request that joined from now on could get a price that was changed before it arrived.
            currentCalls.forget(ids)
            return .full(try await fetch(ids))
        }.value.products
    }

    /// Returns the products for display, possibly from a call in flight, or the last known ones during an outage.
    func shown(_ ids: [String]) async throws -> Degradable<Found> {
        try await share(ids, in: shownCalls) { try await self.fetchOrRecall(ids) }
    }

    private func share(
        _ ids: [String], in calls: Calls, _ call: @escaping @Sendable () async throws -> Prices
    ) async throws -> Prices {
        // A sampled request does not share a call, so that its trace contains the call.
        if TraceContext.active?.isSampled == true { return try await call() }
        return try await calls.run(ids) {
            // The first request's deadline must not fail the others.
            try await Deadline.$current.withValue(nil) { try await Deadline.within(Self.maxDuration, call) }
        }
    }

    private func fetch(_ ids: [String]) async throws -> Found {
        // Other buyers share the call, so it must not follow the first one to another partition, or fail with that one's token.
        let products: [Product] = try await Caller.$current.withValue(.anonymous) { try await lookUp(ids) }
        let found = Found(products: products, asOf: clock.milliseconds)
        for product in found.products { known.set((product, found.asOf), for: product.id) }
        return found
    }

    private func fetchOrRecall(_ ids: [String]) async throws -> Degradable<Found> {
        do {
            return try await display.run(
                .safe, answers: Self.isUnavailable,
                fallback: { error in
                    let entries = ids.compactMap { known[$0] }
                    guard entries.count == ids.count, let oldest = entries.map(\.asOf).min() else { throw error }
                    return Found(products: entries.map(\.product), asOf: oldest)
                }
            ) { _ in
                try await fetch(ids)
            }
        } catch let error as ResilienceError where error.code == .fallbackFailed {
            throw error.cause ?? error
        }
    }

    /// A rejection by the inventory is a valid response, so it does not fall back to the last known products.
    private static func isUnavailable(_ error: any Error) -> Bool {
        if let problem = error as? Problem { return problem.status >= 500 || problem.status == 429 }
        return Fallback.answers(error)
    }
}
