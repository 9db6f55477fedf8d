import ApusPrimitives

/// The health of a site, as determined by a quorum of sites.
public enum SiteCondition: String, Codable, Sendable {
    case up
    /// The site responds, but is not ready for requests.
    case starting
    /// An operator is moving the site's traffic to other sites.
    case draining
    /// The site is alive, but cannot reach a majority of the sites.
    case minority
    /// A majority of the sites has no recent heartbeat from the site, or it has not been stable for long enough yet.
    case down
    /// The site is silent, and the observer cannot confirm a failure because it has just started or has no majority.
    case unknown
}

/// The status of one site, as this process sees it.
public struct SiteStatus: Sendable, Equatable {
    public var name: String
    public var condition: SiteCondition
    /// Whether the site responds to this process. An unreachable site may still be `up`, if other sites reach it.
    public var isReachable: Bool
    /// The smoothed round-trip time from this process; nil while the site is unreachable.
    public var latency: Duration?
    /// The load that the site reports, from 0 to 1.
    public var load: Double
    /// How far the site's wall clock was ahead of this machine's at its last response.
    public var clockOffset: Duration?

    public init(
        name: String, condition: SiteCondition = .unknown, isReachable: Bool = false, latency: Duration? = nil,
        load: Double = 0, clockOffset: Duration? = nil
    ) {
        (self.name, self.condition, self.isReachable) = (name, condition, isReachable)
        (self.latency, self.load, self.clockOffset) = (latency, load, clockOffset)
    }
}

/// Durations are written as `latencyMilliseconds` and `clockOffsetMilliseconds`.
extension SiteStatus: Codable {
    private enum CodingKeys: CodingKey {
        case name, condition, isReachable, latencyMilliseconds, load, clockOffsetMilliseconds
    }

    public init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        func duration(_ key: CodingKeys) throws -> Duration? {
            try container.decodeIfPresent(Double.self, forKey: key)
                .flatMap { Int64(exactly: ($0 * 1e6).rounded()) }.map { .nanoseconds($0) }
        }
        self.init(
            name: try container.decode(String.self, forKey: .name),
            condition: try container.decode(SiteCondition.self, forKey: .condition),
            isReachable: try container.decode(Bool.self, forKey: .isReachable),
            latency: try duration(.latencyMilliseconds), load: try container.decode(Double.self, forKey: .load),
            clockOffset: try duration(.clockOffsetMilliseconds))
    }

    public func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(name, forKey: .name)
        try container.encode(condition, forKey: .condition)
        try container.encode(isReachable, forKey: .isReachable)
        try container.encodeIfPresent(latency.map { Double($0.nanoseconds) / 1e6 }, forKey: .latencyMilliseconds)
        try container.encode(load, forKey: .load)
        try container.encodeIfPresent(
            clockOffset.map { Double($0.nanoseconds) / 1e6 }, forKey: .clockOffsetMilliseconds)
    }
}
