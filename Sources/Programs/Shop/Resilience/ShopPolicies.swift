import ApusApp

extension ResiliencePolicy.Configuration {
    /// A short deadline for displayed data that has a fallback. The underlying calls have their own policies.
    static let display = Self(deadline: .seconds(2))
    /// The policy for calls to a component that no order waits for.
    static let calls: Self = calls(atMost: 128)
    /// The policy for calls on the path of an order: from the admitted requests, and from up to 1,000 running orders.
    static let callsOfOrders: Self = calls(atMost: 4_096)

    /// Adds a bulkhead, and a breaker for the component as a whole, to a client's deadline and retries.
    private static func calls(atMost limit: Int) -> Self {
        var policy: Self = .peerCalls
        policy.bulkhead = Bulkhead.Configuration(maxConcurrent: limit, maxWaiting: limit, maxWait: .milliseconds(500))
        policy.breaker = CircuitBreaker.Configuration(window: .time(.seconds(10), buckets: 10), openFor: .seconds(2))
        return policy
    }
}
