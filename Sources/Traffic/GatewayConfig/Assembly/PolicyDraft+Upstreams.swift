import ApusDocuments
import ApusGateway
import ApusHTTP
import ApusTraffic

extension PolicyDraft {
    /// Whether the gateway has a workload identity.
    var isInMesh: Bool { isSidecar || site.settings.mutualTLS != nil }

    /// Reads an entry of `services`. If it has only a health check, the endpoints come from a `ServiceEntry`, the
    /// registry or DNS.
    func readService(_ node: PolicyNode, name: String) throws {
        let fields: PolicyFields? = try? PolicyFields(node)
        if let check = fields?["healthCheck"], try node.entries().count == 1 {
            services.healthChecks[name.lowercased()] = try UpstreamHealthCheck(check)
            services.unusedHealthChecks.append((name.lowercased(), node))
            return
        }
        services.declared[name.lowercased()] = try UpstreamCluster(service: node, name: name)
        if let identity = fields?["identity"], !isInMesh {
            warn(identity, "the gateway has not joined the mesh (see --token-file), so these endpoints get no requests")
        }
    }

    /// Adds the health check that `services` has for a service with endpoints from elsewhere.
    func addHealthCheck(to cluster: inout UpstreamCluster, of service: ServiceName, port: Int) {
        let names: [String] = service.aliases(from: site.namespace)
        let keys: [String] = names.map { "\($0):\(port)" } + names
        guard cluster.healthCheck == nil, let key = keys.first(where: { services.healthChecks[$0] != nil }) else {
            return
        }
        cluster.healthCheck = services.healthChecks[key]
        services.unusedHealthChecks.removeAll { $0.name == key }
    }

    func warnOfUnusedHealthChecks() {
        for (_, node) in services.unusedHealthChecks { warn(node, "no route uses this service, so it is not checked") }
    }

    /// Decides which identity the fixed endpoints of a cluster with `ISTIO_MUTUAL` must prove.
    func completeMeshPeers(
        of cluster: inout UpstreamCluster, service: ServiceName, entries: [ServiceEntry], at node: PolicyNode
    ) {
        guard var peers = cluster.meshPeers else { return }
        if peers.accepted.isEmpty { peers.accepted = entries.flatMap(\.subjectAltNames) }
        if case .fixed(let endpoints) = cluster.source, peers.assumed == nil {
            peers.assumed = peers.accepted.count == 1 ? peers.accepted[0] : service.meshIdentity
            if peers.assumed == nil, endpoints.contains(where: { $0.labels[MutualTLS.metadataKey] == nil }) {
                warn(
                    node,
                    "ISTIO_MUTUAL cannot determine the identity of \(cluster.name); give it as the only subjectAltNames"
                )
            }
        }
        cluster.meshPeers = peers
    }
}

extension PolicyNode {
    /// Reads a SPIFFE ID, or `namespace/account` as its path in the gateway's own trust domain.
    func meshIdentity() throws -> String {
        try value("namespace/account, or a SPIFFE ID") { text in
            if text.hasPrefix("spiffe://") { return text }
            let parts: [Substring] = text.split(separator: "/", omittingEmptySubsequences: false)
            guard parts.count == 2, parts.allSatisfy({ String($0).isToken }) else { return nil }
            return "/ns/\(parts[0])/sa/\(parts[1])"
        }
    }
}
