/// An endpoint that a balancer may pick, with its weight and load.
package struct Candidate<ID: Hashable & Sendable>: Hashable, Sendable {
    package var id: ID
    /// Share of the traffic relative to the others; 0 or less takes none.
    package var weight: Int
    /// The number of calls in flight to it.
    package var inFlight: Int
    /// Its response time; 0 if unknown.
    package var latencySeconds = 0.0

    @inlinable
    package init(id: ID, weight: Int = 1, inFlight: Int = 0) {
        self.id = id
        self.weight = weight
        self.inFlight = inFlight
    }

    @inlinable
    package init(id: ID, weight: Int = 1, inFlight: Int = 0, latencySeconds: Double) {
        self.init(id: id, weight: weight, inFlight: inFlight)
        self.latencySeconds = latencySeconds
    }
}
