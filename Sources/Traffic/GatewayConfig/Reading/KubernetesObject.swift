import ApusDocuments
import ApusPrimitives

/// A document with `apiVersion` and `kind`.
struct KubernetesObject {
    enum Kind: String, CaseIterable {
        case virtualService = "networking.istio.io/VirtualService"
        case destinationRule = "networking.istio.io/DestinationRule"
        case istioGateway = "networking.istio.io/Gateway"
        case serviceEntry = "networking.istio.io/ServiceEntry"
        case workloadEntry = "networking.istio.io/WorkloadEntry"
        case gateway = "gateway.networking.k8s.io/Gateway"
        case listenerSet = "gateway.networking.k8s.io/ListenerSet"
        case httpRoute = "gateway.networking.k8s.io/HTTPRoute"
        case grpcRoute = "gateway.networking.k8s.io/GRPCRoute"
        case tcpRoute = "gateway.networking.k8s.io/TCPRoute"
        case tlsRoute = "gateway.networking.k8s.io/TLSRoute"
        case referenceGrant = "gateway.networking.k8s.io/ReferenceGrant"
        case backendTLSPolicy = "gateway.networking.k8s.io/BackendTLSPolicy"
        case namespace = "/Namespace"

        var name: String { String(rawValue.drop { $0 != "/" }.dropFirst()) }
    }

    let kind: Kind
    let name: String
    let namespace: String
    let labels: [String: String]
    let annotations: PolicyNode?
    let created: String?
    let spec: PolicyNode

    /// Reads a document. Returns nil if its kind is not one of `Kind`.
    init?(_ document: PolicyNode, defaultNamespace: String) throws {
        let fields = try PolicyFields(document)
        let type = try ForeignObject(fields)
        guard let kind = Kind(rawValue: "\(type.group)/\(type.kind)") else { return nil }
        let metadata = try PolicyFields(fields.require("metadata"))
        self.kind = kind
        name = try metadata.require("name").value("ASCII letters, digits, hyphens and dots") {
            HostPort.isHost($0) ? $0.lowercased() : nil
        }
        namespace = try metadata["namespace"]?.hostName() ?? defaultNamespace
        labels = try metadata["labels"]?.labels() ?? [:]
        annotations = metadata["annotations"]
        created = try metadata["creationTimestamp"]?.string()
        spec = kind == .namespace ? document : try fields.require("spec")
        fields.ignore("spec", "status")
        try fields.ignoreExtensions()
        try fields.refuseOthers()
    }

    var qualifiedName: String { "\(namespace)/\(name)" }
    var title: String { "\(kind.name) \(qualifiedName)" }

    /// In a conflict the older object wins, then the first by name.
    func precedes(_ other: Self) -> Bool {
        (created ?? "~", qualifiedName) < (other.created ?? "~", other.qualifiedName)
    }
}

extension [String: String] {
    func selects(_ labels: Self) -> Bool { allSatisfy { labels[$0.key] == $0.value } }
}
