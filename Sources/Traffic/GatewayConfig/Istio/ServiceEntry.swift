import ApusDocuments
import ApusTraffic

/// Istio's `ServiceEntry`, which defines hosts outside the registry.
struct ServiceEntry {
    struct Port {
        let number: Int
        let name: String
        let target: Int?
        let protocolName: String

        var isHTTP2: Bool { ["HTTP2", "GRPC"].contains(protocolName) }
        var isHTTP: Bool { isHTTP2 || ["HTTP", "GRPC-WEB", ""].contains(protocolName) }
    }

    private struct Workload {
        var endpoint: UpstreamCluster.Endpoint
        var ports: [String: Int] = [:]

        init(_ fields: PolicyFields) throws {
            fields.ignore("network", "serviceAccount")
            endpoint = UpstreamCluster.Endpoint(host: try fields.require("address").hostName(), port: 0)
            endpoint.labels = try fields["labels"]?.labels() ?? [:]
            endpoint.zone = try fields["locality"]?.string()
            endpoint.weight = 100 * max(1, try fields["weight"]?.weight() ?? 1)
            for (name, port) in try fields["ports"]?.entries() ?? [] { ports[name] = try port.port() }
        }
    }

    let node: PolicyNode
    let hosts: [ServiceName]
    let ports: [Port]
    let subjectAltNames: [String]
    private let selector: [String: String]?
    private var workloads: [Workload]

    static func read(_ object: KubernetesObject, _ spec: PolicyFields, into draft: PolicyDraft) throws {
        spec.ignore("addresses", "location")
        try spec.allowOne(of: "endpoints", "workloadSelector")
        var entry = ServiceEntry(
            node: spec.node, hosts: try spec.require("hosts").list().map { try $0.service(in: object.namespace) },
            ports: try spec.list("ports").map { try $0.fields(port) },
            subjectAltNames: try spec["subjectAltNames"]?.strings() ?? [],
            selector: try spec["workloadSelector"]?.fields { try $0.require("labels").labels() },
            workloads: try spec.list("endpoints").map { try $0.fields(Workload.init) })
        for candidate in draft.all(.workloadEntry) where candidate.namespace == object.namespace {
            var workload = try candidate.spec.fields(Workload.init)
            workload.endpoint.labels.merge(candidate.labels) { $1 }
            if entry.selector?.selects(workload.endpoint.labels) == true { entry.workloads.append(workload) }
        }
        let isStatic = try spec["resolution"]?.choice([
            "NONE": false, "STATIC": true, "DNS": false, "DNS_ROUND_ROBIN": false,
        ])
        if entry.workloads.isEmpty, entry.selector == nil {
            if isStatic == true { throw spec.node.error("STATIC needs 'endpoints' or 'workloadSelector'") }
            if entry.hosts.contains(where: \.pattern.isWildcard) {
                draft.warn(spec.node, "a wildcard without endpoints reaches only the hosts that routes name")
            }
        }
        if try draft.isExported(object, spec) { draft.services.entries.append(entry) }
    }

    private static func port(_ fields: PolicyFields) throws -> Port {
        Port(
            number: try fields.require("number").port(), name: try fields["name"]?.string() ?? "",
            target: try fields["targetPort"]?.port(), protocolName: try fields["protocol"]?.string().uppercased() ?? "")
    }

    var defaultPort: Int? { (ports.first(where: \.isHTTP) ?? ports.first)?.number }

    /// The hosts that are reachable without a route. The gateway never connects to a host that only a client names.
    var reachableHosts: [ServiceName] { hosts.filter { !$0.pattern.isWildcard || !workloads.isEmpty } }

    func fill(_ cluster: inout UpstreamCluster, port number: Int, hasRegistry: Bool) {
        guard let port = ports.first(where: { $0.number == number }) else { return }
        if port.isHTTP2 { cluster.version = .http2 }
        let endpoints = workloads.map { workload in
            var endpoint = workload.endpoint
            endpoint.port = workload.ports[port.name] ?? port.target ?? number
            return endpoint
        }
        cluster.source = .fixed(endpoints)
        guard endpoints.isEmpty else { return }
        if let selector {
            if hasRegistry { cluster.source = .registry(service: cluster.name, labels: selector) }
        } else {
            cluster.source = .fixed([.init(host: cluster.name, port: port.target ?? number)])
        }
    }
}
