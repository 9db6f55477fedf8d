/// Picks the one of two random endpoints that should respond sooner, by `latency × (inFlight + 1) / weight`.
///
/// The cost is that of Finagle's `P2CPeakEwma` balancer; the `EndpointTable` measures the latencies. An endpoint that
/// has not responded yet gets one call at a time, as long as the others cost less.
package struct LowestLatency<ID: Hashable & Sendable>: LoadBalancer {
    /// The cost of each call in flight to an endpoint that has never responded.
    @inlinable
    package static var unknownLatencySeconds: Double { 1 }

    @inlinable
    package init() {}

    @inlinable
    package mutating func pick(
        from candidates: [Candidate<ID>], using random: inout some RandomNumberGenerator
    ) -> Int? {
        PowerOfTwoChoices.pick(from: candidates, using: &random, by: Self.cost)
    }

    @inlinable
    static func cost(of candidate: Candidate<ID>) -> Double {
        guard candidate.latencySeconds > 0 else {
            return Self.unknownLatencySeconds * Double(candidate.inFlight) / Double(candidate.weight)
        }
        return candidate.latencySeconds * (Double(candidate.inFlight) + 1) / Double(candidate.weight)
    }
}
