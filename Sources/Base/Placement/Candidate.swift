/// An endpoint that a balancer may pick, and what it needs to know of it.
public struct Candidate<ID: Hashable & Sendable>: Hashable, Sendable {
    public var id: ID
    /// Share of the traffic relative to the others; 0 or less takes none.
    public var weight: Int
    /// Calls sent to it that have not ended.
    public var inFlight: Int
    /// How long its answers take, in seconds; 0 when that is not known.
    public var latencySeconds = 0.0

    @inlinable
    public init(id: ID, weight: Int = 1, inFlight: Int = 0) {
        self.id = id
        self.weight = weight
        self.inFlight = inFlight
    }

    @inlinable
    public init(id: ID, weight: Int = 1, inFlight: Int = 0, latencySeconds: Double) {
        self.init(id: id, weight: weight, inFlight: inFlight)
        self.latencySeconds = latencySeconds
    }
}
