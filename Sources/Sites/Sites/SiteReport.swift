public import ApusConsistency

/// What a site says about itself.
public struct SiteReport: Sendable, Codable, Equatable {
    /// Whether it takes requests.
    public var isReady: Bool
    /// From 0 to 1.
    public var load: Double
    /// One for each replicated store.
    public var copies: [ReplicationProgress]

    public init(isReady: Bool = true, load: Double = 0, copies: [ReplicationProgress] = []) {
        (self.isReady, self.load, self.copies) = (isReady, load, copies)
    }
}

/// A rehearsal that an operator has started at a site.
public enum SiteDrill: String, Sendable, Codable {
    /// The site works on, and asks that traffic go elsewhere.
    case drain
    /// The site plays dead: it answers only the operator, and makes no calls.
    case fail
}
