import ApusDocuments
import ApusTraffic

/// The parts of a `Service` and its `EndpointSlice`s that affect routing. Other parts are not checked.
struct KubernetesService {
    struct Port {
        let number: Int
        let name: String
        let target: Int?
        let appProtocol: String
    }

    let namespace: String
    let ports: [Port]
    /// The DNS name for which a service of the type `ExternalName` is an alias.
    let externalName: String?
    private let isHeadless: Bool
    private let hasSelector: Bool

    /// Records a `Service` or an `EndpointSlice`, and returns whether it is a `Service`.
    static func read(_ document: PolicyNode, _ object: ForeignObject, into draft: PolicyDraft) throws -> Bool {
        guard let metadata = document.nodes(at: "metadata").first else { return false }
        let namespace = metadata.text(at: "namespace") ?? draft.site.namespace
        if object.group == "discovery.k8s.io", object.kind == "EndpointSlice",
            let name = metadata.nodes(at: "labels").first?.text(at: "kubernetes.io/service-name")
        {
            draft.services.slices[ServiceName(name, namespace: namespace), default: []].append(document)
        }
        guard object.group.isEmpty, object.kind == "Service", let name = metadata.text(at: "name") else { return false }
        let ports: [Port] = document.nodes(at: "spec", "ports").compactMap { node in
            guard node.text(at: "protocol") ?? "TCP" == "TCP", let number = try? node.nodes(at: "port").first?.port()
            else { return nil }
            return Port(
                number: number, name: node.text(at: "name") ?? "",
                target: try? node.nodes(at: "targetPort").first?.port(),
                appProtocol: node.text(at: "appProtocol")?.lowercased() ?? "")
        }
        var externalName: String?
        if let spec = document.nodes(at: "spec").first, spec.text(at: "type") == "ExternalName" {
            externalName = try PolicyFields(spec).require("externalName").hostName()
        }
        draft.services.objects[ServiceName(name, namespace: namespace)] = KubernetesService(
            namespace: namespace, ports: ports, externalName: externalName,
            isHeadless: document.nodes(at: "spec").first?.text(at: "clusterIP") == "None",
            hasSelector: !document.nodes(at: "spec", "selector").isEmpty)
        return true
    }

    func port(_ number: Int?) -> Port? { ports.first { $0.number == number } }

    /// Sets the protocol of a port, and the endpoints if they would otherwise be the service's DNS name.
    func fill(_ cluster: inout UpstreamCluster, port number: Int, slices: [PolicyNode]) {
        guard let port = port(number) else { return }
        if ["kubernetes.io/h2c", "h2c", "http2", "grpc"].contains(port.appProtocol) { cluster.version = .http2 }
        guard cluster.source == .fixed([.init(host: cluster.name, port: number)]) else { return }
        let listed: [UpstreamCluster.Endpoint] =
            hasSelector ? [] : slices.flatMap { Self.endpoints(of: $0, port: port) }
        if !listed.isEmpty {
            cluster.source = .fixed(listed)
        } else if isHeadless, let target = port.target {
            // The name of a headless service resolves to its pods, so connect to the target port directly.
            cluster.source = .fixed([.init(host: cluster.name, port: target)])
        }
    }

    private static func endpoints(of slice: PolicyNode, port: Port) -> [UpstreamCluster.Endpoint] {
        let entry = slice.nodes(at: "ports").first { $0.text(at: "name") ?? "" == port.name }
        guard let number = try? entry?.nodes(at: "port").first?.port() else { return [] }
        return slice.nodes(at: "endpoints").compactMap { node in
            guard node.nodes(at: "conditions").first?.text(at: "ready") != "false",
                let host = try? node.nodes(at: "addresses").first?.hostName()
            else { return nil }
            var endpoint = UpstreamCluster.Endpoint(host: host, port: number)
            endpoint.zone = node.text(at: "zone")
            return endpoint
        }
    }
}
