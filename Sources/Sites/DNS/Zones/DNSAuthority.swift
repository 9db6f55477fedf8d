import ApusPrimitives
import ApusSiteHealth

/// Resolves queries from the zones and one view of the sites (RFC 1034, 4.3.2).
final class DNSAuthority: Sendable {
    /// A longer chain of aliases is left to the resolver.
    static let maximumAliases = 16
    private static let explainingLabel = Array("_why".utf8)[...]

    let content: DNSContent
    let view: SiteView
    private let plans: [SteeringPlan]

    init(_ content: DNSContent, view: SiteView) {
        (self.content, self.view) = (content, view)
        plans = content.names.map { SteeringPlan($0, local: content.localSite, view: view) }
    }

    /// `luck` is a random number for choosing among the sites of a steered name.
    func answer(_ query: DNSQuery, from source: IPAddress, luck: UInt64) -> DNSResponse {
        if let fault = query.fault { return DNSResponse(code: fault) }
        if query.type.isMeta, query.type != .any {
            return DNSResponse(code: query.type == .options ? .formatError : .notImplemented)
        }
        if query.type == .text, content.explains, let response = explanation(for: query, from: source) {
            return response
        }
        var (response, name) = (DNSResponse(), query.name)
        while let zone = zone(of: name, type: query.type) {
            guard let node = zone.node(for: name) else {
                (response.code, response.authorities) = (.noSuchName, zone.denial)
                return response
            }
            // The DS record of a delegation is served by the parent zone (RFC 4035, 3.1.4.1).
            if let cut = node.cut, cut != name || query.type != .delegationSigner,
                let servers = zone.nodes[cut]?[.nameServer]
            {
                (response.authorities, response.isReferral) = (servers.records.map { $0.named(cut) }, true)
                (response.additionals, response.glueCount) = (servers.additionals, servers.glueCount)
                return response
            }
            let alias: DNSRecord?
            if let owner = node.redirection, let record = zone.nodes[owner]?[.redirection]?.records.first?.named(owner)
            {
                if !response.answers.contains(record) { response.answers.append(record) }
                alias = record.synthesizedAlias(for: name)
                if alias == nil || query.type == .alias || query.type == .any {
                    if let alias { response.answers.append(alias) } else { response.code = .nameTooLong }
                    return response
                }
            } else {
                alias = query.type == .any || node[query.type] != nil ? nil : node[.alias]?.records.first
            }
            guard let alias, let target = alias.target else {
                finish(&response, at: node, named: name, in: zone, for: query, from: source, luck: luck)
                return response
            }
            response.answers.append(alias.named(name))
            guard response.answers.count < Self.maximumAliases,
                !response.answers.contains(where: { $0.kind == .alias && $0.name == target })
            else { return response }
            name = target
        }
        if response.answers.isEmpty { response.code = .refused }
        return response
    }

    /// Explains, in human-readable lines, why a steered name gets its addresses. Returns nil for other names.
    func explain(_ name: DNSName, type: DNSRecord.Kind?, subnet: IPAddress?, source: IPAddress) -> [String]? {
        guard let index = zone(of: name, type: .ipv4)?.node(for: name)?.steered else { return nil }
        let found = content.networks.locate(subnet: subnet, resolver: source)
        return plans[index].explain(type ?? plans[index].firstType, client: found.address, region: found.region)
    }

    private func finish(
        _ response: inout DNSResponse, at node: AuthoritativeZone.Node, named name: DNSName, in zone: AuthoritativeZone,
        for query: DNSQuery, from source: IPAddress, luck: UInt64
    ) {
        var (records, denial): ([DNSRecord], _) = ([], zone.denial)
        if let index = node.steered, query.type == .ipv4 || query.type == .ipv6 || query.type == .any {
            let plan = plans[index]
            let found =
                plan.name.method == .distance
                ? content.networks.locate(subnet: query.subnet?.address, resolver: source) : NetworkTable.Match()
            records = plan.records(query.type == .any ? plan.firstType : query.type, region: found.region, luck: luck)
            if records.isEmpty {
                // Shorten the negative TTL, because a site with an address of this type may recover soon.
                denial[0].timeToLive = min(denial[0].timeToLive, plan.name.timeToLive)
            } else {
                response.scopeBits = found.scopeBits
            }
        } else if let set = query.type == .any ? node.sets.first : node[query.type] {
            // A single record set suffices for an ANY query (RFC 8482, 4.1).
            records = set.records
            response.additionals = set.additionals
        }
        if records.isEmpty {
            response.authorities = denial
        } else {
            response.answers = response.answers.isEmpty ? records : response.answers + records.map { $0.named(name) }
        }
    }

    private func zone(of name: DNSName, type: DNSRecord.Kind) -> AuthoritativeZone? {
        if type == .delegationSigner, let parent = name.parent.flatMap(content.zone) { return parent }
        return content.zone(of: name)
    }

    private func explanation(for query: DNSQuery, from source: IPAddress) -> DNSResponse? {
        guard query.name.firstLabel == Self.explainingLabel, let name = query.name.parent,
            let lines = explain(name, type: nil, subnet: query.subnet?.address, source: source)
        else { return nil }
        let strings = lines.map { Array($0.utf8.prefix(Int(UInt8.max))) }
        return DNSResponse(answers: strings.map { DNSRecord(kind: .text, data: [UInt8($0.count)] + $0) })
    }
}
