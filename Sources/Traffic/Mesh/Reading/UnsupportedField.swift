import ApusDocuments

/// The fields of Istio that the mesh does not support. docs/guides/traffic/mesh.md lists the same.
enum UnsupportedField: String, CaseIterable {
    case requestBody = "includeRequestBodyInCheck"
    case targetRef
    case targetRefs
    case serverName = "connection.sni"
    case envoyFilters = "experimental.envoy.filters.*"
    case rootSelector = "selector of a PeerAuthentication in istio-system"
    case sharedSecret = "jwks with only shared secrets"
    case emailIssuer = "issuer that is an e-mail address, without jwksUri or jwks"

    var reason: String {
        switch self {
        case .requestBody: "a workload does not buffer request bodies; check them at the gateway"
        case .targetRef, .targetRefs:
            "the mesh has no waypoints or Gateway resources to attach a policy to; choose the workloads with a selector"
        case .serverName: "a caller in the mesh names its peer by identity, not by a server name; use hosts or ports"
        case .envoyFilters: "there are no Envoy filters that could set this metadata; remove the condition"
        case .rootSelector: "Istio ignores such a policy without a word; put it into the namespace of the workloads"
        case .sharedSecret:
            "every workload can read the policies, so a key in them is no secret; use RSA, EC or Ed25519 keys"
        case .emailIssuer: "the location of the keys is not derived from a mail domain; add jwksUri"
        }
    }

    func error(at node: PolicyNode) -> PolicyError { node.error("\(rawValue) is not supported: \(reason)") }
}
