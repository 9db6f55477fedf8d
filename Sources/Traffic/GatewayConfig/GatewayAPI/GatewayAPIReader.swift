import ApusDocuments
import ApusGateway
import ApusHTTP
import ApusTraffic

/// Reads the objects of the Kubernetes Gateway API, and attaches routes to listeners.
final class GatewayAPIReader {
    struct Listener {
        let name: String
        let port: Int
        let hostname: HostPattern
        var namespaces: NamespaceRule
        /// The kinds of routes that may attach; empty allows all.
        var kinds: [String] = []
        var mode: ServerMode = .http
    }

    struct ClientIdentity: Hashable {
        let certificateFile: String
        let keyFile: String
    }

    /// A `Gateway` or a `ListenerSet`.
    struct Parent {
        /// The title of the `Gateway`, also for its `ListenerSet`s.
        var gateway = ""
        /// The listeners, each with its index in `PolicyDraft.listeners`.
        var listeners: [(rules: Listener, index: Int)] = []
        var listenerSets = NamespaceRule.nobody
        /// The rules for client certificates, by port. The key nil is for all other ports.
        var clientCertificates: [Int?: ServerTLS.ClientCertificates] = [:]
        var identity: ClientIdentity?

        func narrowed(toSection section: String?, port: Int?) -> Parent {
            var parent = self
            parent.listeners.removeAll {
                section ?? $0.rules.name != $0.rules.name || port ?? $0.rules.port != $0.rules.port
            }
            return parent
        }
    }

    let draft: PolicyDraft
    private(set) var grants: [ReferenceGrant] = []
    var parents: [String: Parent] = [:]
    var portClaims: [PortClaim] = []
    var serviceRoutes: [ServiceRoute] = []

    init(draft: PolicyDraft) { self.draft = draft }

    func read() {
        draft.each(.referenceGrant) { grants.append(try ReferenceGrant($0, $1)) }
        draft.each(.backendTLSPolicy, readBackendTLS)
        draft.each(.gateway, readGateway)
        draft.each(.listenerSet, readListenerSet)
        draft.each(.grpcRoute, readRoute)
        draft.each(.httpRoute, readRoute)
        draft.each(.tlsRoute, readTCPRoute)
        draft.each(.tcpRoute, readTCPRoute)
        draft.attempt(claimServices)
    }

    private func readRoute(_ object: KubernetesObject, _ spec: PolicyFields) throws {
        var hosts = try spec.list("hostnames").map { try $0.hostPattern() }
        if hosts.isEmpty { hosts = [.any] }
        var read: [ClientIdentity?: [RuleTable.Rule]] = [:]
        func rules(_ identity: ClientIdentity? = nil) throws -> [RuleTable.Rule] {
            let rules =
                try read[identity]
                ?? RouteRuleReader(draft: draft, owner: object, grants: grants, identity: identity).rules(spec)
            read[identity] = rules
            return rules
        }
        let firstRoute = draft.routes.count
        var (isOnService, isOnGateway) = (false, false)
        var usesDefault = try spec.list("parentRefs").isEmpty
        for node in try spec.list("parentRefs") {
            try node.fields { fields in
                let target = try ObjectReference(
                    fields, from: object, kinds: "Gateway", "ListenerSet", "Service", "ServiceImport")
                let (section, port) = (try fields["sectionName"]?.string(), try fields["port"]?.port())
                if target.kind.hasPrefix("Service") {
                    isOnService = true
                    try attach(object, spec, toService: target, section: section, port: port)
                } else if let parent = parents[target.title]?.narrowed(toSection: section, port: port) {
                    let own = try rules(parent.identity)
                    let why = attach(object, hosts: hosts, to: parent) { listener, index, host in
                        draft.listeners[index].claims.append(
                            HostClaim(host: host, rules: own, order: .bySpecificity, scope: listener.hostname))
                    }
                    if let why {
                        draft.warn(node, "not attached to \(target.title): \(why)")
                    } else {
                        isOnGateway = true
                    }
                } else if try draft.standsIn(forGateway: target.title, at: node) {
                    usesDefault = true
                }
            }
        }
        // A route that attaches to no listener is still validated.
        if usesDefault || read.isEmpty && !isOnService { attachToDefault(try rules(), hosts: usesDefault ? hosts : []) }
        guard isOnGateway, !isOnService else { return }
        draft.bindings.append(
            RouteBinding(
                routes: firstRoute..<draft.routes.count,
                hosts: try zip(spec.list("hostnames"), hosts).map { (node: $0, patterns: [$1]) }))
    }

    func attachToDefault(_ rules: [RuleTable.Rule], hosts: [HostPattern]) {
        draft.defaultClaims += hosts.map { HostClaim(host: $0, rules: rules, order: .bySpecificity) }
    }

    /// - Returns: why no listener accepts the route; nil if one does.
    func attach(
        _ route: KubernetesObject, hosts: [HostPattern], to parent: Parent,
        claim: (Listener, _ index: Int, HostPattern) -> Void
    ) -> String? {
        guard !parent.listeners.isEmpty else { return "it has no such listener" }
        let fitting = parent.listeners.filter { $0.rules.mode.routeKinds.contains(route.kind) }
        guard !fitting.isEmpty else { return "no listener has a protocol for \(route.kind.name)s" }
        let allowing = fitting.filter {
            $0.rules.namespaces.allows(route.namespace, in: draft)
                && ($0.rules.kinds.isEmpty || $0.rules.kinds.contains(route.kind.name))
        }
        guard !allowing.isEmpty else {
            return "allowedRoutes excludes \(route.kind.name)s of the namespace \(route.namespace)"
        }
        var why: String? = "they have no hostname in common"
        for (listener, index) in allowing {
            for host in hosts.compactMap(listener.hostname.intersection).withoutRepeats {
                claim(listener, index, host)
                why = nil
            }
        }
        return why
    }
}
