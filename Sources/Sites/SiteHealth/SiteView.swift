/// All sites as seen from one process.
public struct SiteView: Sendable, Equatable, Codable {
    /// In the order of the file.
    public var sites: [SiteStatus]
    /// Whether whoever looks is in touch with a majority of the sites, its own included, directly or through others.
    public var hasMajority: Bool

    public init(sites: [SiteStatus] = [], hasMajority: Bool = false) {
        (self.sites, self.hasMajority) = (sites, hasMajority)
    }

    public subscript(name: String) -> SiteStatus? { sites.first { $0.name == name } }
}
