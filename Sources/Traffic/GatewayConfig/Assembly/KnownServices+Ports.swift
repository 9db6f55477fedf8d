import ApusDocuments
import ApusPatterns
import ApusTraffic

struct BackendTLS {
    /// The name of a port; nil for all.
    let section: String?
    /// The TLS settings; nil if the policy is invalid. The backend then gets no requests, rather than plaintext.
    let tls: UpstreamTLS?
}

extension KnownServices {
    /// The ports that a `Service` or a `ServiceEntry` defines.
    func ports(of service: ServiceName) -> [(number: Int, name: String)] {
        let external = entries.filter { $0.hosts.contains(service) }.flatMap(\.ports)
        return (objects[service]?.ports ?? []).map { ($0.number, $0.name) } + external.map { ($0.number, $0.name) }
    }

    /// Returns the port's policy, or else that of the whole service. If no port names are known, any policy applies.
    func backendTLS(of service: ServiceName, port: Int) -> BackendTLS? {
        let (policies, ports) = (backendTLS[service] ?? [], ports(of: service))
        let name = ports.first { $0.number == port }?.name
        return policies.first { $0.section == name } ?? policies.first { $0.section == nil }
            ?? (ports.isEmpty ? policies.first : nil)
    }
}

extension PolicyDraft {
    /// The keys of `services` that name the service, with or without a port.
    func declarations(of service: ServiceName) -> [String] {
        let names = service.aliases(from: site.namespace)
        return services.declared.keys.filter { names.contains(String($0.prefix { $0 != ":" })) }.sorted()
    }

    /// Returns whether the files define other `Service`s in the service's namespace, but not this service.
    func isUndefined(_ service: ServiceName) -> Bool {
        services.objects[service] == nil && service.namespace != nil
            && services.objects.values.contains { $0.namespace == service.namespace }
            && declarations(of: service).isEmpty
            && !services.entries.contains { $0.hosts.contains { $0.pattern.includes(service.pattern) } }
    }

    /// Warns if a name or a port falls back to DNS although the files suggest that this is a mistake.
    func checkDNSName(of service: ServiceName, port: Int, cluster: UpstreamCluster, at node: PolicyNode) {
        let name = cluster.name
        guard service.namespace != nil, cluster.source == .fixed([.init(host: name, port: port)]),
            services.declared[name] == nil, services.declared["\(name):\(port)"] == nil, !name.hasSuffix(":\(port)")
        else { return }
        if let known = services.objects[service] {
            guard !known.ports.isEmpty, known.port(port) == nil else { return }
            let ports = known.ports.map { "\($0.number)" }.joined(separator: ", ")
            return warn(node, "the Service \(name) has no port \(port), only \(ports)")
        }
        if let other = declarations(of: service).first {
            return warn(node, "'services' has \(other) but not the port \(port), so \(name) is looked up in DNS")
        }
        // Short names and numbered ones are often similar on purpose.
        let candidates = services.declared.keys.map { String($0.prefix { $0 != ":" }) }.sorted().filter {
            $0.count > 3 && $0.first == name.first && $0.filter(\.isNumber) == name.filter(\.isNumber)
        }
        let hint = EditDistance.hint(for: name, among: candidates)
        guard !hint.isEmpty || isUndefined(service) else { return }
        warn(node, "\(name) is neither under 'services' nor a Service in the files, so it is looked up in DNS\(hint)")
    }
}
