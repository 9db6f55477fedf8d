package struct MeshPolicy: Hashable, Sendable {
    package enum Kind: String, CaseIterable, Sendable {
        case authorization = "AuthorizationPolicy"
        case peerAuthentication = "PeerAuthentication"
        case requestAuthentication = "RequestAuthentication"
    }

    package enum Action: Sendable { case allow, deny, audit }

    package enum Mode: Sendable {
        /// Inherits the mode of the namespace, then that of the mesh, and defaults to permissive.
        case unset
        case disable, permissive, strict
    }

    package enum Spec: Hashable, Sendable {
        case authorization(Action, rules: [AuthorizationRule], isDryRun: Bool)
        case peerAuthentication(Mode, ports: [Int: Mode])
        case requestAuthentication([TokenRule])
    }

    package let namespace: String
    package let name: String
    package let selector: [String: String]
    package let spec: Spec
    /// The provider of a `CUSTOM` policy. Such a policy has the action `deny`, unless the provider allows the request.
    package var provider: String?
    /// The extension providers. Only Istio's mesh configuration has any; it is stored like a policy without rules.
    package private(set) var providers: [ExtensionProvider]?

    package init(namespace: String, name: String, selector: [String: String] = [:], spec: Spec) {
        (self.namespace, self.name, self.selector, self.spec) = (namespace, name, selector, spec)
    }

    package init(providers: [ExtensionProvider]) {
        self.init(namespace: MeshWorkload.rootNamespace, name: "extensionProviders", spec: .requestAuthentication([]))
        self.providers = providers
    }

    package var kind: Kind {
        switch spec {
        case .authorization: .authorization
        case .peerAuthentication: .peerAuthentication
        case .requestAuthentication: .requestAuthentication
        }
    }

    /// The name in messages, such as `AuthorizationPolicy shop/payment`.
    package var title: String { providers == nil ? "\(kind.rawValue) \(namespace)/\(name)" : "MeshConfig \(name)" }

    package func selects(_ workload: MeshWorkload) -> Bool {
        (namespace == workload.namespace || namespace == MeshWorkload.rootNamespace)
            && selector.allSatisfy { workload.labels[$0.key] == $0.value }
    }
}
