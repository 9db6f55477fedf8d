import ApusAuthorization
import ApusDocuments

final class SpecReader {
    let namespace: String
    private(set) var warnings: [String] = []
    /// Whether the policy is for a gateway, which reads `targetRef` and `targetRefs` itself.
    private let isForGateway: Bool

    init(namespace: String, isForGateway: Bool) {
        self.namespace = namespace
        self.isForGateway = isForGateway
    }

    func warn(_ node: PolicyNode, _ message: String) { warnings += node.error(message).problems }

    func policy(_ kind: MeshPolicy.Kind, name: String, spec node: PolicyNode, isDryRun: Bool) throws -> MeshPolicy {
        try node.refuseNulls()
        let targets: [UnsupportedField] = [.targetRef, .targetRefs]
        for (name, member) in try node.entries() where !isForGateway {
            if let field = targets.first(where: { $0.rawValue == name }) { throw field.error(at: member) }
        }
        let names =
            switch kind {
            case .authorization: ["action", "provider", "rules"]
            case .peerAuthentication: ["mtls", "portLevelMtls"]
            case .requestAuthentication: ["jwtRules"]
            }
        let fields = try PolicyFields(
            node, allowing: ["selector"] + names + (isForGateway ? targets.map(\.rawValue) : []))
        let selector = try fields["selector"].map(selector) ?? [:]
        let spec: MeshPolicy.Spec =
            switch kind {
            case .authorization: try authorization(fields, isDryRun: isDryRun)
            case .peerAuthentication: try peerAuthentication(fields, hasSelector: !selector.isEmpty)
            case .requestAuthentication: .requestAuthentication(try fields.list("jwtRules").map(tokenRule))
            }
        var policy = MeshPolicy(namespace: namespace, name: name, selector: selector, spec: spec)
        policy.provider = try provider(fields, of: spec)
        return policy
    }

    private func selector(_ node: PolicyNode) throws -> [String: String] {
        guard let labels = try PolicyFields(node, allowing: ["matchLabels"])["matchLabels"] else { return [:] }
        for (name, value) in try labels.entries() {
            let text = name + (try value.string())
            guard !name.isEmpty, MeshDocument.isName(text.replacing("/", with: "-"), maxLength: .max) else {
                throw value.error("a label has only ASCII letters, digits, -, _, . and /; no spaces and no *")
            }
        }
        return try labels.labels()
    }

    private func peerAuthentication(_ fields: PolicyFields, hasSelector: Bool) throws -> MeshPolicy.Spec {
        func mode(_ node: PolicyNode) throws -> MeshPolicy.Mode {
            try PolicyFields(node, allowing: ["mode"])["mode"]?
                .choice(["STRICT": .strict, "PERMISSIVE": .permissive, "DISABLE": .disable, "UNSET": .unset]) ?? .unset
        }
        if hasSelector, namespace == MeshWorkload.rootNamespace {
            throw UnsupportedField.rootSelector.error(at: try fields.require("selector"))
        }
        var ports: [Int: MeshPolicy.Mode] = [:]
        if let node = fields["portLevelMtls"] {
            guard hasSelector else { throw node.error("needs a selector with at least one label") }
            for (name, setting) in try node.entries() {
                guard let port = UInt16(name), port > 0, ports[Int(port)] == nil else {
                    throw setting.error("expected a port from 1 to 65535, once, as the key")
                }
                ports[Int(port)] = try mode(setting)
            }
        }
        return .peerAuthentication(try fields["mtls"].map(mode) ?? .unset, ports: ports)
    }
}
