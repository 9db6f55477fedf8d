import ApusCoordination
import ApusDNS
import ApusPrimitives

/// Consul's nodes under `name.node[.datacenter].domain`, and reverse lookups.
extension DNSZone {
    /// Returns nil if there is no such node.
    func node(_ name: String, type: DNSRecord.Kind) -> DNSResponse? {
        let stored: Registration? = catalog.read { $0.consulNode(named: name) }
        // All `DialectServer`s together act as the agent.
        let hosts: [Target]? =
            name == ConsulNode.agentName ? available(DialectServer.serviceName) : stored.map { [Target($0.instance)] }
        guard let hosts else { return nil }
        var response: DNSResponse = DNSResponse()
        if type == .ipv4 || type == .ipv6 || type == .any {
            response.answers = Self.addresses(of: hosts, type: type, limit: Self.maximumAnswers)
        }
        guard !response.answers.contains(where: { $0.kind == .alias }), type == .text || type == .any else {
            return response
        }
        response.answers += (stored?.instance.metadata ?? [:]).sorted { $0.key < $1.key }.map(Self.text)
        return response
    }

    /// Responds to a query for the domain itself, whose name server is the agent's node.
    func apex(_ domain: DNSName, type: DNSRecord.Kind) -> DNSResponse {
        if type == .authority { return DNSResponse(answers: [.authority(of: domain)]) }
        guard type == .nameServer, let server = name(ConsulNode.agentName, kind: "node", under: domain) else {
            return DNSResponse()
        }
        var response: DNSResponse = DNSResponse(answers: [.reference(.nameServer, to: server)])
        response.additionals = available(DialectServer.serviceName).compactMap(\.address).map {
            .address($0, name: server)
        }
        return response
    }

    /// Resolves an address to its node, or else to a service. Returns nil for any other query.
    func reverseLookup(_ query: DNSQuery) -> DNSResponse? {
        guard query.type == .pointer, let address = Self.address(reversed: query.name.labels), let domain = mainDomain
        else { return nil }
        let keys: Set<InstanceKey> = catalog.read { $0.keysByAddress[address] ?? [] }
        guard let key = keys.lazy.filter({ ServiceCatalog.isInternal($0.service) }).min() ?? keys.min(),
            let owner = catalog.read({ $0[key] })
        else { return nil }
        let target: DNSName? =
            switch owner.instance.service {
            case ConsulNode.service: name(ConsulNode.name(of: owner), kind: "node", under: domain)
            case DialectServer.serviceName: name(ConsulNode.agentName, kind: "node", under: domain)
            default: name(ConsulService(owner).name, kind: "service", under: domain)
            }
        return target.map { DNSResponse(answers: [.reference(.pointer, to: $0)]) }
    }

    private func name(_ name: String, kind: String, under domain: DNSName) -> DNSName? {
        DNSName(labels: name.split(separator: ".").map(String.init) + [kind, datacenter] + domain.labels)
    }

    /// RFC 1464, except that Consul serves only the value of a key that begins with `rfc1035-`.
    private static func text(key: String, value: String) -> DNSRecord {
        if key.lowercased().hasPrefix("rfc1035-") { return .text(value) }
        return .text(key.replacing("`", with: "``").replacing("=", with: "`=") + "=" + value.replacing("`", with: "``"))
    }

    private static func address(reversed labels: [String]) -> IPAddress? {
        let parts: [String] = labels.dropLast(2).reversed()
        if labels.suffix(2) == ["in-addr", "arpa"] { return IPAddress(parts.joined(separator: ".")) }
        guard labels.suffix(2) == ["ip6", "arpa"], parts.count == 32 else { return nil }
        return UInt128(parts.joined(), radix: 16).map(IPAddress.init(bits:))
    }
}
