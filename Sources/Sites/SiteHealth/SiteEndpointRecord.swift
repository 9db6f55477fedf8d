/// Identifies one of the endpoints at which a site serves the others.
package struct SiteEndpointID: Hashable, Comparable, Sendable, Codable {
    package var site: String
    /// The position in the site's list of links, from 0.
    package var index: Int

    package init(site: String, index: Int) {
        (self.site, self.index) = (site, index)
    }

    package static func < (left: Self, right: Self) -> Bool { (left.site, left.index) < (right.site, right.index) }
}

/// The state of a site, as one of its endpoints reports it.
package struct SiteEndpointState: Sendable, Equatable, Codable {
    package var isReady: Bool
    package var isDraining: Bool
    /// The load of the site, from 0 to 1.
    package var load: Double

    package init(isReady: Bool, isDraining: Bool = false, load: Double = 0) {
        (self.isReady, self.isDraining, self.load) = (isReady, isDraining, load)
    }
}

/// An endpoint's heartbeat, as it is gossiped. It has an age instead of a time, so clocks are never compared.
package struct SiteEndpointRecord: Sendable, Equatable, Codable {
    private enum CodingKeys: String, CodingKey {
        case endpoint = "door"
        case state, hasMajority, ageMilliseconds
    }

    package var endpoint: SiteEndpointID
    package var state: SiteEndpointState
    package var hasMajority: Bool
    package var ageMilliseconds: UInt32
}
