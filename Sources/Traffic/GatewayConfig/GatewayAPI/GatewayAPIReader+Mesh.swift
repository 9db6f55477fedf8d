import ApusDocuments
import ApusGateway
import ApusTraffic

/// Routes whose parent is a `Service`. The default listener serves them, as a sidecar would.
extension GatewayAPIReader {
    struct ServiceRoute {
        let service: ServiceName
        /// The port that the route applies to; nil for all ports.
        let port: Int?
        let rules: [RuleTable.Rule]
        /// Whether the route is in the namespace of the clients instead of that of the service.
        let isConsumer: Bool
        let node: PolicyNode
    }

    func attach(
        _ route: KubernetesObject, _ spec: PolicyFields, toService target: ObjectReference, section: String?, port: Int?
    ) throws {
        let isConsumer = target.namespace != route.namespace
        var reader = RouteRuleReader(draft: draft, owner: route, grants: grants, identity: nil)
        // A consumer route needs no `ReferenceGrant`: it only changes calls that its namespace could make anyway.
        if isConsumer { reader.openNamespace = target.namespace }
        let rules = try reader.rules(spec)
        guard !isConsumer || route.namespace == draft.site.namespace else {
            guard !draft.isSidecar else { return }
            return draft.warn(
                target.node, "applies to clients in \(route.namespace), and the gateway's 'namespace' is another one")
        }
        let ports = draft.services.ports(of: target.service)
        let selected = ports.first { section ?? $0.name == $0.name && port ?? $0.number == $0.number }
        guard selected != nil || ports.isEmpty else {
            return draft.warn(target.node, "not attached to \(target.title): it has no such port")
        }
        serviceRoutes.append(
            ServiceRoute(
                service: target.service, port: port ?? (section == nil ? nil : selected?.number), rules: rules,
                isConsumer: isConsumer, node: target.node))
    }

    func claimServices() throws {
        let byService = Dictionary(grouping: serviceRoutes, by: \.service)
        for service in serviceRoutes.map(\.service).withoutRepeats {
            let all = byService[service] ?? []
            let routes = all.contains(where: \.isConsumer) ? all.filter(\.isConsumer) : all
            let rules: [RuleTable.Rule] = routes.flatMap { route in
                route.rules.map { RuleTable.Rule($0.match.onPort(route.port), route: $0.route) }
            }
            let hosts: [HostPattern] = service.aliases(from: draft.site.namespace).map { HostPattern($0) }
            attachToDefault(rules, hosts: hosts)
            let others: [RuleTable.Rule] = try rulesForOtherPorts(than: routes)
            draft.defaultClaims += hosts.map { HostClaim(host: $0, rules: others, order: .last) }
        }
    }

    /// Routes the remaining ports to the service itself. A gateway does so only for ports that the files name, because
    /// any other port in `Host` could bypass the filters of the routes.
    private func rulesForOtherPorts(than routes: [ServiceRoute]) throws -> [RuleTable.Rule] {
        let routed = routes.compactMap(\.port)
        guard let first = routes.first, routed.count == routes.count else { return [] }
        func rule(port: Int?, _ match: RequestMatch) throws -> RuleTable.Rule {
            var route = draft.newRoute(named: first.service.aliases(from: draft.site.namespace)[0], at: first.node)
            route.traffic.destinations = [.init(try draft.cluster(first.service, port: port, at: first.node))]
            return RuleTable.Rule(match, route: draft.addImplicit(route))
        }
        let declared = draft.declarations(of: first.service).compactMap { Int($0.drop { $0 != ":" }.dropFirst()) }
        let known = draft.services.ports(of: first.service).map(\.number) + declared
        var match = RequestMatch(path: .segments("/"))
        guard known.isEmpty, draft.isSidecar else {
            return try known.withoutRepeats.filter { !routed.contains($0) }.map { try rule(port: $0, match.onPort($0)) }
        }
        match.conditions = routed.map { RequestCondition(.port, .exact("\($0)"), isNegated: true) }
        return [try rule(port: nil, match)]
    }
}
