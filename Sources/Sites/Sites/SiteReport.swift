public import ApusConsistency

/// A site's report of its own health.
public struct SiteReport: Sendable, Codable, Equatable {
    /// Whether the site accepts requests.
    public var isReady: Bool
    /// The load of the site, from 0 to 1.
    public var load: Double
    /// The progress of each replicated store.
    public var copies: [ReplicationProgress]

    public init(isReady: Bool = true, load: Double = 0, copies: [ReplicationProgress] = []) {
        (self.isReady, self.load, self.copies) = (isReady, load, copies)
    }
}

/// A failover drill that an operator has started at a site.
public enum SiteDrill: String, Sendable, Codable {
    /// The site keeps working, but asks for its traffic to go elsewhere.
    case drain
    /// The site simulates an outage. It makes no calls, and responds only to operators and to its own health probes.
    case fail
}
