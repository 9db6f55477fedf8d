import ApusDocuments
package import ApusPrimitives
package import ApusSiteHealth

/// The validated configuration and zones, from the command line and the files.
package struct DNSContent: Sendable {
    /// Limited because the plans are rebuilt for each view, several times a second.
    static let maximumNames = 1000
    private static let nameServerSeconds: UInt32 = 3600

    package internal(set) var endpoints: [DNSEndpoint] = []
    package internal(set) var sitesFile: String?
    package internal(set) var localSite: String?
    package private(set) var warnings: [String] = []
    var networks = NetworkTable()
    /// The maximum UDP responses per second to one network; nil for no limit.
    var rateLimit: Int?
    /// Whether `_why.NAME` has TXT records.
    var explains = false
    private(set) var names: [SteeredName] = []
    private var zones: [AuthoritativeZone] = []
    private var zoneIndices: [DNSName: Int] = [:]

    var zoneCount: Int { zones.count }

    package var summary: [String] {
        zones.map { "zone \($0.apex) has \($0.recordCount) records" }
            + names.map {
                "name \($0.name) is routed by \($0.method) to \($0.sites.map(\.name).joined(separator: ", "))"
            }
    }

    /// Explains, in human-readable lines, why a client gets its addresses.
    ///
    /// - Throws: `PolicyError` if `name` is not steered.
    package func explain(_ name: String, client: IPAddress?, view: SiteView) throws -> [String] {
        let authority = DNSAuthority(self, view: view)
        let types = [DNSRecord.Kind.ipv4, .ipv6].filter { type in
            names.contains { $0.sites.contains { $0.addresses.contains { DNSRecord.address($0).kind == type } } }
        }
        let lines = types.flatMap { type in
            DNSName(typed: name).flatMap {
                authority.explain($0, type: type, subnet: client, source: client ?? .unspecified)
            } ?? []
        }
        guard lines.isEmpty else { return lines }
        let known = names.isEmpty ? "none is" : "these are: " + names.map(\.name.description).joined(separator: ", ")
        throw PolicyError(problems: ["'\(name)' is not a steered name; \(known)"])
    }

    /// Returns the innermost zone that contains `name`.
    func zone(of name: DNSName) -> AuthoritativeZone? {
        var next = Optional(name)
        while let name = next {
            if let index = zoneIndices[name] { return zones[index] }
            next = name.parent
        }
        return nil
    }

    mutating func add(_ zone: AuthoritativeZone, file: String) throws {
        guard zoneIndices.updateValue(zones.count, forKey: zone.apex) == nil else {
            throw PolicyError("the zone \(zone.apex) is given twice", file: file)
        }
        zones.append(zone)
        warnings += zone.warnings
    }

    /// Adds a steered name to its zone, or creates a zone for it. Its ancestors must be added first.
    ///
    /// `servers` are the name servers of a new zone, by default one for each site. `error` adds the source location.
    mutating func add(_ steered: SteeredName, servers: [DNSName], error: (String) -> PolicyError) throws {
        let name = steered.name
        guard names.count < Self.maximumNames else { throw error("at most \(Self.maximumNames) names can be steered") }
        guard !names.contains(where: { $0.name == name }) else { throw error("\(name) is given twice") }
        var apex = zone(of: name).flatMap { $0.node(for: name)?.cut == nil ? $0.apex : nil }
        if let apex, !servers.isEmpty { throw error("\(name) has the name servers of its zone \(apex)") }
        if apex == nil {
            let own = name.isWildcard ? name.parent ?? name : name
            guard let lines = Self.lines(ofZone: own, for: steered, servers: servers) else {
                throw error("\(name) is too long to have name servers below it; name others in 'nameservers'")
            }
            try add(AuthoritativeZone(lines, file: "\(own)"), file: "\(own)")
            apex = own
        }
        guard let index = apex.flatMap({ zoneIndices[$0] }), zones[index].steer(name, as: names.count) else {
            throw error(
                "\(name) cannot be steered, because its zone gives it an A, AAAA or CNAME record, or redirects it")
        }
        names.append(steered)
    }

    /// The zone lists a name server at every site, so that resolvers can fail over when this one is down.
    private static func lines(ofZone apex: DNSName, for steered: SteeredName, servers: [DNSName]) -> [ZoneFile.Line]? {
        var (servers, records) = (servers, [DNSRecord]())
        for site in servers.isEmpty ? steered.sites : [] {
            guard let host = DNSName([Array(site.name.utf8), Array("ns".utf8)], under: apex) else { return nil }
            servers.append(host)
            records += site.addresses.map { .address($0, name: host, timeToLive: nameServerSeconds) }
        }
        records += servers.map { DNSRecord(kind: .nameServer, timeToLive: nameServerSeconds, data: Array($0.wire)) }
        let mailbox = DNSName([Array("hostmaster".utf8)], under: apex)
        records.append(.authority(of: apex, primary: servers.first, mailbox: mailbox, timeToLive: steered.timeToLive))
        return records.map { ZoneFile.Line(owner: $0.name ?? apex, record: $0, file: "\(apex)", number: 1) }
    }
}
