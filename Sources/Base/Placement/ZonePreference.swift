/// Endpoints in the caller's own zone come first; others take what these cannot.
///
/// Calls with a key under `Balancing.consistentHash` ignore zones: a key has one endpoint for callers everywhere.
public struct ZonePreference: Hashable, Sendable {
    /// The caller's zone, written as the endpoints write theirs.
    public var zone: String
    /// An endpoint with so many calls of this caller under way is full: the next one goes to another zone. At least 1.
    public let maxInFlight: Int
    /// The share of the zone's weight that must be able to take calls, 0 to 1. With less, calls leave the zone in proportion:
    /// with half as much, half of them.
    public let enoughShare: Double

    public init(_ zone: String, maxInFlight: Int = 100, enoughShare: Double = 0.7) {
        self.zone = zone
        self.maxInFlight = max(maxInFlight, 1)
        self.enoughShare = enoughShare > 0 ? min(enoughShare, 1) : 0
    }
}
