import ApusDocuments
import ApusTraffic

/// The services behind the gateway, as the policy files describe them.
struct KnownServices {
    var hasRegistry = false
    var declared: [String: UpstreamCluster] = [:]
    /// The health checks of the entries in `services` that have no endpoints.
    var healthChecks: [String: UpstreamHealthCheck] = [:]
    var unusedHealthChecks: [(name: String, node: PolicyNode)] = []
    var entries: [ServiceEntry] = []
    var rules: [DestinationRule] = []
    var objects: [ServiceName: KubernetesService] = [:]
    var slices: [ServiceName: [PolicyNode]] = [:]
    /// The `BackendTLSPolicy` targets of each service, in order of precedence.
    var backendTLS: [ServiceName: [BackendTLS]] = [:]
}

extension PolicyDraft {
    /// The endpoints of a service, with all policies that apply to them.
    func cluster(_ service: ServiceName, port: Int?, subset: String? = nil, at node: PolicyNode) throws
        -> UpstreamCluster
    {
        let entries = services.entries.filter { $0.hosts.contains { $0.pattern.includes(service.pattern) } }
        let object = services.objects[service]
        let port = port ?? entries.first?.defaultPort ?? (object?.ports.count == 1 ? object?.ports[0].number : nil)
        var cluster = endpoints(of: service, port: port ?? 80, entries: entries, at: node)
        if entries.isEmpty { checkDNSName(of: service, port: port ?? 80, cluster: cluster, at: node) }
        object?.fill(&cluster, port: port ?? 80, slices: services.slices[service] ?? [])
        if let policy = services.backendTLS(of: service, port: port ?? 80) {
            cluster.tls = policy.tls
            if policy.tls == nil { cluster.source = .fixed([]) }
        }

        let matching = services.rules.filter { $0.host.pattern.includes(service.pattern) }
        let closest = matching.map(\.host.pattern).min()
        let rules = matching.filter { $0.host.pattern == closest }
        var policies = rules.compactMap(\.policy).prefix(1)
        if let subset {
            let found = rules.lazy.compactMap { $0.subsets[subset] }.first
            if let policy = found?.policy { policies.append(policy) }
            cluster.name += "/\(subset)"
            cluster.source = found.map { cluster.source.narrowed(to: $0.labels) } ?? .fixed([])
            if found == nil {
                warn(node, "no DestinationRule defines the subset \(cluster.name), so its requests get 503")
            } else if cluster.source == .fixed([]) {
                warn(
                    node, "no endpoint has the labels of \(cluster.name); list them under 'services', or use a registry"
                )
            }
        }
        try IstioTrafficPolicy.apply(Array(policies), port: port, to: &cluster, draft: self)
        if cluster.tls?.subjectAltNames == [] { cluster.tls?.subjectAltNames = entries.flatMap(\.subjectAltNames) }
        addHealthCheck(to: &cluster, of: service, port: port ?? 80)
        completeMeshPeers(of: &cluster, service: service, entries: entries, at: node)
        return cluster
    }

    /// Takes the endpoints from the first of: `services`, a `ServiceEntry`, an `ExternalName`, the registry, DNS.
    private func endpoints(
        of service: ServiceName, port: Int, entries: [ServiceEntry], at node: PolicyNode
    ) -> UpstreamCluster {
        let names = service.aliases(from: site.namespace)
        let keys = names.map { "\($0):\(port)" } + names
        if let declared = keys.lazy.compactMap({ self.services.declared[$0] }).first { return declared }
        var cluster = UpstreamCluster(name: names[0], source: .fixed([.init(host: names[0], port: port)]))
        if let entry = entries.first(where: { $0.ports.contains { $0.number == port } }) {
            entry.fill(&cluster, port: port, hasRegistry: services.hasRegistry)
        } else if !entries.isEmpty {
            warn(node, "no ServiceEntry for \(names[0]) has the port \(port), so its requests get 503")
            cluster.source = .fixed([])
        } else if let host = services.objects[service]?.externalName {
            cluster.source = .fixed([.init(host: host, port: port)])
        } else if services.hasRegistry, names.count > 1 {
            cluster.source = .registry(service: names[0], labels: [:])
        }
        return cluster
    }
}

extension UpstreamCluster.Source {
    func narrowed(to labels: [String: String]) -> Self {
        switch self {
        case .registry(let service, let old): .registry(service: service, labels: old.merging(labels) { $1 })
        case .fixed(let endpoints): .fixed(endpoints.filter { labels.selects($0.labels) })
        }
    }
}
