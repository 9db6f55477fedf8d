import ApusPrimitives

/// The state of a policy at one moment, for dashboards. The values of a disabled feature, such as the breaker, are nil.
public struct PolicySnapshot: Sendable {
    public let name: String
    public let configuration: ResiliencePolicy.Configuration
    public let counts: PolicyCounts
    /// The rate-limit permits that are available now.
    public let permits: Int?
    /// The concurrency limit above which load is shed. `inFlight` is the number of calls that count against it.
    public let limit: Int?
    public let inFlight: Int?
    /// The number of calls that hold a bulkhead permit. `waiting` is the number of calls that wait for one.
    public let inside: Int?
    public let waiting: Int?
    /// Retries that the budget still allows.
    public let retriesLeft: Int?
    /// The delay before a hedged call; nil if hedging is disabled or there are too few latency samples.
    public let hedgeDelay: Duration?
    public let breaker: CircuitBreaker.State?
    /// The share of calls that the adaptive breaker rejects: 0 to 1.
    public let throttled: Double?
}

extension ResiliencePolicy {
    public func snapshot() -> PolicySnapshot {
        let now = time.now()
        let state = state.withLock { $0 }
        return PolicySnapshot(
            name: name, configuration: state.settings.configuration, counts: state.counts,
            permits: state.rateLimit.part?.available(at: now), limit: state.limit.part?.limit,
            inFlight: state.limit.part?.inFlight, inside: state.settings.bulkhead?.running,
            waiting: state.settings.bulkhead?.waiting,
            retriesLeft: state.budget.part?.numbers(at: now).balance,
            hedgeDelay: state.settings.hedge?.withLock { $0.delay }, breaker: state.breaker.part?.state(at: now),
            throttled: state.adaptive.part?.numbers(at: now).rejectionProbability)
    }
}
