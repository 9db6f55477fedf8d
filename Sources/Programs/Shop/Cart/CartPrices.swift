import ApusApp
import ApusChannels
import ApusObservability
import ApusSecurity

/// Gets names and prices from the inventory. Concurrent requests for the same products share one call.
final class CartPrices: Sendable {
    private typealias Prices = Degradable<KnownProducts.Found>
    private typealias Calls = SingleFlight<[String], Prices>

    /// Ends a call that hangs although an operator has removed the deadlines of its policies.
    private static let maxDuration = Duration.seconds(30)

    /// The policy for calls whose result is only displayed.
    let display: ResiliencePolicy
    private let clock: WallClock
    private let lookUp: @Sendable ([String]) async throws -> [Product]
    private let known = KnownProducts()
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
    func shown(_ ids: [String]) async throws -> Degradable<KnownProducts.Found> {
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

    /// A rejection by the inventory is a valid response, so it does not fall back to the last known products.
    private static func isUnavailable(_ error: any Error) -> Bool {
        if let problem = error as? Problem { return problem.status >= 500 || problem.status == 429 }
        return Fallback.answers(error)
    }
}
