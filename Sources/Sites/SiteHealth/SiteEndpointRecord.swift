/// Identifies one of the endpoints at which a site serves the others.
public struct SiteEndpointID: Hashable, Comparable, Sendable, Codable {
    public var site: String
    /// The position in the site's list of links, from 0.
    public var index: Int

    public init(site: String, index: Int) {
        (self.site, self.index) = (site, index)
    }

    public static func < (left: Self, right: Self) -> Bool { (left.site, left.index) < (right.site, right.index) }
}

/// The state of a site, as one of its endpoints reports it.
public struct SiteEndpointState: Sendable, Equatable, Codable {
    public var isReady: Bool
    public var isDraining: Bool
    /// The load of the site, from 0 to 1.
    public var load: Double

    public init(isReady: Bool, isDraining: Bool = false, load: Double = 0) {
        (self.isReady, self.isDraining, self.load) = (isReady, isDraining, load)
    }
}

/// An endpoint's heartbeat, as it is gossiped. It has an age instead of a time, so clocks are never compared.
public struct SiteEndpointRecord: Sendable, Equatable, Codable {
    private enum CodingKeys: String, CodingKey {
        case endpoint = "door"
        case state, hasMajority, ageMilliseconds
    }

    public var endpoint: SiteEndpointID
    public var state: SiteEndpointState
    public var hasMajority: Bool
    public var ageMilliseconds: UInt32
}
