/// All sites as seen from one process.
public struct SiteView: Sendable, Equatable, Codable {
    /// The status of each site, in the order of the site file.
    public var sites: [SiteStatus]
    /// Whether the observer reaches a majority of the sites, including its own, directly or through others.
    public var hasMajority: Bool

    public init(sites: [SiteStatus] = [], hasMajority: Bool = false) {
        (self.sites, self.hasMajority) = (sites, hasMajority)
    }

    public subscript(name: String) -> SiteStatus? { sites.first { $0.name == name } }
}
