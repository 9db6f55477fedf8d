import ApusDocuments
import ApusGateway
import ApusTraffic

/// Binds the `tcp` and `tls` routes of a `VirtualService` to the servers of `Gateway`s.
struct IstioTCPReader {
    private struct Match {
        var source: IstioMatch = IstioMatch()
        /// The `sniHosts` of a `tls` route; nil in a `tcp` route.
        var serverNames: [HostPattern]?
    }

    let draft: PolicyDraft
    let object: KubernetesObject
    let hosts: [HostPattern]
    let gateways: [String]
    /// The servers, by the qualified name of their `Gateway`.
    let servers: [String: [IstioServer]]

    func read(_ spec: PolicyFields) throws {
        for key in ["tls", "tcp"] {
            for (index, node) in try spec.list(key).enumerated() {
                try node.fields { try readRoute($0, named: "\(object.title) \(key)[\(index)]", isTLS: key == "tls") }
            }
        }
    }

    private func readRoute(_ fields: PolicyFields, named name: String, isTLS: Bool) throws {
        var matches = try (isTLS ? fields.require("match").list() : fields.list("match")).map { node in
            try node.fields { try match($0, isTLS: isTLS) }
        }
        if matches.isEmpty { matches = [Match()] }
        let ports = matches.map(\.source.port).withoutRepeats
        var route = draft.newTCPRoute(named: name, at: fields.node)
        try IstioRouteReader(draft: draft, namespace: object.namespace, port: ports.count == 1 ? ports[0] : nil)
            .readDestinations(fields, allowsHeaders: false, into: &route.traffic)
        var index: Int?
        for match in matches where match.source.fitsSource {
            let named = match.source.gateways.isEmpty ? gateways : match.source.gateways
            for server in named.flatMap({ servers[$0] ?? [] }) where match.source.port ?? server.port == server.port {
                for host in serverNames(of: match, on: server) {
                    let added = index ?? draft.add(route.forTCP)
                    index = added
                    let action: ServerNameTable.Action =
                        server.mode == .terminate ? .terminate(route: added) : .forward(route: added)
                    if let warning = draft.listeners[server.listener].add(.init(host, action)) {
                        draft.warn(fields.node, warning)
                    }
                }
            }
        }
        if index == nil {
            draft.warn(
                fields.node, "never applies: no TCP or TLS server of a Gateway accepts it, and the mesh does not")
        }
    }

    private func match(_ fields: PolicyFields, isTLS: Bool) throws -> Match {
        var match = Match()
        try match.source.readSource(fields, namespace: object.namespace, site: draft.site)
        if isTLS { match.serverNames = try fields.require("sniHosts").list().map { try $0.hostPattern() } }
        if let node = fields["destinationSubnets"] { draft.warn(node, "has no effect on a Gateway") }
        return match
    }

    /// Returns the names for which a server sends connections to the route.
    private func serverNames(of match: Match, on server: IstioServer) -> [HostPattern] {
        let allowed = server.hosts.filter { ["*", object.namespace].contains($0.namespace) }.map(\.pattern)
            .filter { host in hosts.contains { host.intersection($0) != nil } }
        switch (server.mode, match.serverNames) {
        case (.tcp, nil): return allowed.isEmpty ? [] : [.any]
        case (.terminate, nil): return allowed
        case (.passthrough, let names?), (.terminate, let names?):
            return allowed.flatMap { names.compactMap($0.intersection) }
        default: return []
        }
    }
}
