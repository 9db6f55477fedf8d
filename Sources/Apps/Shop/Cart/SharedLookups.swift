import ApusObservability
import ApusPrimitives
import ApusResilience

/// Lets concurrent requests for the same products wait for one call.
///
/// Unlike in a `SingleFlight`, the call goes on when all have left. That saves the bookkeeping for each request, which would
/// cost more than the rest of the lookup.
final class SharedLookups: Sendable {
    typealias Prices = Degradable<KnownProducts.Found>

    /// Ends a call that hangs although an operator has removed the deadlines of its policies.
    private static let maxDuration = Duration.seconds(30)

    private let calls = Locked<[[String]: [Waiter<Prices>]]>([:])

    /// The number of requests that have joined a call that is under way.
    var waiting: Int { calls.withLock { $0.values.reduce(0) { $0 + $1.count } } }

    /// Returns the result of the call for `ids` that is under way, or else of `call`.
    func run(_ ids: [String], _ call: @escaping @Sendable () async throws -> Prices) async throws -> Prices {
        // A sampled trace must show its own call.
        if TraceContext.active?.isSampled == true { return try await call() }
        return try await Waiter<Prices>.wait { waiter in
            if join(ids, waiter) { Task { await self.finish(ids, call) } }
        }
    }

    /// Returns true for the first request.
    private func join(_ ids: [String], _ waiter: Waiter<Prices>) -> Bool {
        calls.withLock { calls in
            if calls[ids]?.append(waiter) != nil { return false }
            calls[ids] = [waiter]
            return true
        }
    }

    private func finish(_ ids: [String], _ call: @Sendable () async throws -> Prices) async {
        let result: Result<Prices, any Error>
        do {
            // The first request's deadline must not fail the others.
            let prices = try await Deadline.$current.withValue(nil) {
                try await Deadline.within(Self.maxDuration, call)
            }
            result = .success(prices)
        } catch {
            result = .failure(error)
        }
        for waiter in calls.withLock({ $0.removeValue(forKey: ids) }) ?? [] { waiter.answer(result) }
    }
}
