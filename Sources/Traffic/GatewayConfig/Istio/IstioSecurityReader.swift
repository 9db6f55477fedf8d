package import ApusAuthorization
package import ApusDocuments
import ApusGateway

/// Parses an `AuthorizationPolicy` or a mesh configuration, with its warnings; returns nil for another document.
/// `ApusMesh` has the parser, and the program passes it in, so that the gateway does not depend on the mesh.
package typealias SecurityParser = @Sendable (PolicyNode, _ namespace: String) throws -> (MeshPolicy, [String])?

/// Attaches Istio's `AuthorizationPolicy`s to the listeners that they select.
struct IstioSecurityReader {
    private let parse: SecurityParser?
    private var policies: [PolicyNode] = []
    /// The documents that can have `extensionProviders`. They are read only for a `CUSTOM` policy.
    private var configurations: [PolicyNode] = []

    init(_ parse: SecurityParser?) { self.parse = parse }

    /// Keeps the document if it concerns security. Returns true if no other reader needs it.
    mutating func take(_ document: PolicyNode) throws -> Bool {
        guard parse != nil else { return false }
        let fields = try PolicyFields(document)
        let kind = try fields["kind"]?.string()
        if kind == "AuthorizationPolicy", try fields["apiVersion"]?.string().hasPrefix("security.istio.io/") == true {
            policies.append(document)
            return true
        }
        let isConfiguration =
            switch kind {
            case nil: fields["extensionProviders"] != nil || fields["meshConfig"] != nil
            case "ConfigMap":
                (try? PolicyFields(fields.require("data")).require("mesh").string())?.contains("envoyExtAuthz") == true
            default: kind == "IstioOperator"
            }
        if isConfiguration { configurations.append(document) }
        return isConfiguration
    }

    /// - Parameter defaults: the names of the listeners that belong to no `Gateway`.
    func read(into draft: PolicyDraft, defaults: [String]) throws -> ListenerPolicies {
        var result = ListenerPolicies()
        var attached: [String: [MeshPolicy]] = [:]
        let all = defaults + draft.listeners.map(\.socket.name)
        for document in policies {
            guard let (read, warnings) = try parse?(document, draft.site.namespace) else { continue }
            let spec = try PolicyFields(PolicyFields(document)["spec"] ?? document)
            let listeners = try listeners(of: read, document, spec, among: all, draft)
            for warning in warnings { draft.warn(warning) }
            if let name = read.provider, !listeners.isEmpty, result.providers[name] == nil {
                result.providers[name] = try provider(named: name, at: spec.require("provider"), draft)
            }
            // The policy has already been selected, and the root namespace makes it apply to any workload.
            var policy = MeshPolicy(
                namespace: MeshWorkload.rootNamespace, name: "\(read.namespace)/\(read.name)", spec: read.spec)
            policy.provider = read.provider
            for listener in listeners { attached[listener, default: []].append(policy) }
        }
        result.authorizers = attached.mapValues {
            Authorizer($0, for: MeshWorkload(name: "gateway"), trustDomain: MeshWorkload.defaultTrustDomain)
        }
        return result
    }

    private func listeners(
        of policy: MeshPolicy, _ document: PolicyNode, _ spec: PolicyFields, among all: [String], _ draft: PolicyDraft
    ) throws
        -> [String]
    {
        func listeners(of owners: [String]) -> [String] {
            let owned = draft.listeners.filter { owners.contains($0.owner ?? "") }.map(\.socket.name)
            // A port that merged gateways share records only its first owner, so apply the policy to all listeners.
            return draft.site.mergesGateways ? draft.listeners.map(\.socket.name) : owned
        }
        try spec.allowOne(of: "selector", "targetRef", "targetRefs")
        let targets = try spec.list("targetRef") + spec.list("targetRefs")
        guard targets.isEmpty else {
            return try targets.flatMap { node -> [String] in
                let target = try node.fields { fields -> String in
                    fields.ignore("group")
                    _ = try fields.require("kind").choice(["Gateway": true])
                    return
                        "\(try fields["namespace"]?.hostName() ?? policy.namespace)/\(try fields.require("name").hostName())"
                }
                if let gateway = draft.object(.gateway, target) { return listeners(of: [gateway.title]) }
                guard draft.listeners.isEmpty else { throw node.error("Gateway \(target) is not in the files") }
                return all
            }.withoutRepeats
        }
        let (selector, labels) = (policy.selector, draft.site.labels)
        let isInNamespace = [draft.site.namespace, MeshWorkload.rootNamespace].contains(policy.namespace)
        if isInNamespace, selector.selects(labels) { return all }
        var owners = draft.all(.gateway).filter { gateway in
            [gateway.namespace, MeshWorkload.rootNamespace].contains(policy.namespace)
                && selector.selects([
                    "gateway.networking.k8s.io/gateway-name": gateway.name, "istio.io/gateway-name": gateway.name,
                ])
        }.map(\.title)
        for gateway in draft.all(.istioGateway) where !selector.isEmpty {
            let own = try PolicyFields(gateway.spec)["selector"]?.labels() ?? [:]
            if selector.selects(own) { owners.append("Istio " + gateway.title) }
        }
        guard owners.isEmpty else { return listeners(of: owners) }
        let object = try ForeignObject(PolicyFields(document))
        let isElsewhere = !labels.isEmpty && selector.isEmpty
        if isElsewhere || (policy.provider == nil || !labels.isEmpty) && object.selectsOtherWorkloads(draft) {
            draft.skipped.append(object.kind)
            return []
        }
        // If in doubt, apply the policy, since it can only deny more. An ALLOW policy could open access.
        let doubt = "cannot determine whether \(policy.title) selects this gateway; set 'namespace' and 'labels'"
        if case .authorization(.allow, _, _) = policy.spec { throw spec.node.error(doubt) }
        draft.warn(spec.node, "\(doubt). Until then it applies to all listeners")
        return all
    }

    private func provider(named name: String, at node: PolicyNode, _ draft: PolicyDraft) throws -> ExternalAuthorization
    {
        let all = try configurations.flatMap { try parse?($0, draft.site.namespace)?.0.providers ?? [] }
        let found = all.filter { $0.name == name }.withoutRepeats
        guard found.count == 1, let provider = found.first else {
            throw node.error(
                found.isEmpty
                    ? "no envoyExtAuthzHttp or envoyExtAuthzGrpc in 'extensionProviders' is named \(name)"
                    : "the provider \(name) is defined twice")
        }
        let service = ServiceName(provider.host, namespace: provider.namespace ?? draft.site.namespace)
        return ExternalAuthorization(try draft.cluster(service, port: provider.port, at: node), check: provider.check)
    }
}
