import ApusDocuments
import ApusSiteHealth
import ApusText

/// The list of all sites and their shared secret key, as in the file `sites.yaml`, which is the same at every site.
public struct SiteMap: Sendable, Equatable {
    /// The maximum number of sites. The limit is low because every process probes every endpoint, and each probe
    /// response carries the health of every endpoint.
    package static let maxSites = 16
    /// The maximum number of endpoints of one site.
    package static let maxLinks = 8
    private static let maxKeys: Int = 2

    public var sites: [Site]
    /// The primary key. This process accepts it on incoming connections, and tries it first on outgoing ones.
    public var key: SiteKey
    /// The key that this process tries if another site rejects the primary key.
    ///
    /// To rotate keys without downtime, set the new key here at every site, and then swap the two keys at each site.
    public var secondaryKey: SiteKey?

    /// - Parameter key: The secret that the sites share. The default is a new random key.
    public init(sites: [Site], key: SiteKey = SiteKey()) {
        (self.sites, self.key) = (sites, key)
    }

    /// Reads a site file, such as `sites.yaml`, and the key files that it names.
    ///
    /// - Throws: `SiteError` `.invalidFile`, with file and line.
    public init(contentsOf path: String) throws {
        self = try Self.reading(path) { fields in
            let sites: [Site] = try Self.sites(in: fields)
            let keys: [SiteKey] = try Self.list(fields.require("key"), atMost: Self.maxKeys).map(Self.key(in:))
            var map = SiteMap(sites: sites, key: keys[0])
            map.secondaryKey = keys.dropFirst().first
            return map
        }
    }

    /// Reads only the list of sites from a site file. This is for clients, which do not need the sites' shared secret.
    ///
    /// - Throws: `SiteError` `.invalidFile`, with file and line.
    public static func sites(inFile path: String) throws -> [Site] { try reading(path, sites) }

    public subscript(name: String) -> Site? { sites.first { $0.name == name } }

    /// - Throws: `SiteError` `.invalidRequest` if there is no such site. The message lists the known sites.
    public func site(named name: String) throws(SiteError) -> Site {
        if let site = self[name] { return site }
        let names = sites.map(\.name).joined(separator: ", ")
        throw SiteError(.invalidRequest, "there is no site '\(name)'; the sites are \(names)")
    }

    private static func reading<Result>(_ path: String, _ read: (PolicyFields) throws -> Result) throws -> Result {
        do {
            return try read(PolicyFields(PolicyNode.document(at: path), allowing: ["key", "sites"] + ignoredFields))
        } catch let error as PolicyError {
            throw SiteError(.invalidFile, error.description)
        }
    }

    private static func sites(in fields: PolicyFields) throws -> [Site] {
        var sites: [Site] = []
        for node in try list(fields.require("sites"), atMost: maxSites) {
            let site = try site(node)
            if sites.contains(where: { $0.name == site.name }) { throw node.error("'\(site.name)' is listed twice") }
            sites.append(site)
            let links = sites.flatMap(\.links)
            if let twice = site.links.first(where: { link in links.count { $0 == link } > 1 }) {
                throw node.error("the link \(twice) is listed twice")
            }
        }
        return sites
    }

    private static func key(in node: PolicyNode) throws -> SiteKey {
        let file: String = try node.path()
        do throws(SiteError) {
            return try SiteKey(contentsOf: file)
        } catch {
            throw node.error(error.description)
        }
    }

    private static func site(_ node: PolicyNode) throws -> Site {
        let fields = try PolicyFields(node, allowing: ["name", "url", "link", "addresses", "location", "weight"])
        return Site(
            name: try fields.require("name").value("a DNS label of lowercase letters, digits and inner hyphens") {
                HostName.canonical($0) == $0 && !$0.contains(".") ? $0 : nil
            },
            urls: try list(fields.require("url"), atMost: 64).map {
                try $0.value("a URL like http://10.1.0.5:8080", Site.baseURL)
            },
            links: try list(fields.require("link"), atMost: maxLinks).map {
                try $0.value("a host and port like 10.1.0.5:7500") { SiteAddress($0) }
            },
            addresses: try fields["addresses"]?.list().map {
                try $0.value("an IPv4 or IPv6 address") { Site.isIPAddress($0) ? $0 : nil }
            },
            location: try fields["location"].map(location), weight: try fields["weight"]?.int(in: 0...10_000) ?? 100)
    }

    private static func location(_ node: PolicyNode) throws -> SiteLocation {
        let parts = try node.list()
        guard parts.count == 2 else { throw node.error("expected [latitude, longitude]") }
        return SiteLocation(
            latitude: try parts[0].number(in: -90...90), longitude: try parts[1].number(in: -180...180))
    }

    private static func list(_ node: PolicyNode, atMost limit: Int) throws -> [PolicyNode] {
        let nodes = try node.list()
        guard (1...limit).contains(nodes.count) else {
            throw node.error("expected 1 to \(limit) entries, found \(nodes.count)")
        }
        return nodes
    }
}

extension SiteMap {
    func links() -> [EndpointLink] {
        let keys: [SiteKey] = [key, secondaryKey].compactMap(\.self)
        return sites.flatMap { site in
            site.links.enumerated().map {
                EndpointLink(LinkDialer(endpoint: SiteEndpointID(site: site.name, index: $0), address: $1, keys: keys))
            }
        }
    }
}
