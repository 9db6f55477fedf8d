import ApusDocuments
import ApusGateway
import ApusPatterns
import ApusTraffic

struct RouteRuleReader {
    let draft: PolicyDraft
    let owner: KubernetesObject
    let grants: [ReferenceGrant]
    let identity: GatewayAPIReader.ClientIdentity?
    /// Another namespace whose services need no `ReferenceGrant`.
    var openNamespace: String?

    func rules(_ spec: PolicyFields) throws -> [RuleTable.Rule] {
        guard let nodes = try spec["rules"]?.list() else {
            return [
                RuleTable.Rule(
                    RequestMatch(path: .segments("/")),
                    route: draft.add(draft.newRoute(named: owner.title, at: spec.node)))
            ]
        }
        return try nodes.enumerated().flatMap { index, node in
            try node.fields { fields in
                var matches = try fields.list("matches").map { try $0.fields(match) }
                if matches.isEmpty { matches = [RequestMatch(path: .segments("/"))] }
                let route = draft.add(try route(fields, index: index))
                return matches.map { RuleTable.Rule($0, route: route) }
            }
        }
    }

    private func route(_ fields: PolicyFields, index: Int) throws -> GatewayPolicy.Route {
        var route = draft.newRoute(
            named: "\(owner.title) \(try fields["name"]?.string() ?? "rules[\(index)]")", at: fields.node)
        try route.options.limits.read(annotationsOf: owner, draft: draft)
        try readFilters(fields, into: &route)
        let backends = try fields.list("backendRefs")
        for node in backends {
            try node.fields { backend in
                route.traffic.destinations.append(try destination(backend))
                try readBackendFilters(backend, isOnly: backends.count == 1, into: &route)
            }
        }
        if let node = fields["retry"] { route.traffic.retry = try node.fields(Self.retry) }
        try fields["timeouts"]?.fields {
            route.traffic.timeout = try $0["request"]?.timeout()
            route.traffic.retry.perTryTimeout = try $0["backendRequest"]?.timeout()
        }
        if route.traffic.answer == nil, route.traffic.totalWeight == 0 {
            draft.warn(fields.node, "without a backend, its requests get 500")
        }
        return route
    }

    private func destination(_ fields: PolicyFields) throws -> TrafficRoute.Destination {
        var destination = TrafficRoute.Destination(try backend(fields))
        destination.weight = try fields["weight"]?.weight() ?? 1
        if destination.cluster != nil { destination.isUndefined = draft.isUndefined(try reference(fields).service) }
        return destination
    }

    private func reference(_ fields: PolicyFields) throws -> ObjectReference {
        try ObjectReference(fields, from: owner, kinds: "Service", "ServiceImport", "Hostname")
    }

    /// Reads a backend reference. Returns nil if it is invalid or not allowed.
    func backend(_ fields: PolicyFields) throws -> UpstreamCluster? {
        if let node = fields["kind"], try !["Service", "ServiceImport", "Hostname"].contains(node.string()) {
            fields.ignore("group", "name", "namespace", "port")
            draft.warn(node, "a \(try node.token()) is not supported as a backend, so it gets no requests")
            return nil
        }
        let (target, port) = (try reference(fields), try fields["port"]?.port())
        var cluster = try draft.cluster(target.service, port: port, at: fields.node)
        guard target.namespace == openNamespace || target.isGranted(to: owner, by: grants) else {
            draft.warn(fields.node, "no ReferenceGrant allows \(target.title), so it gets no requests")
            return nil
        }
        if let name = draft.services.objects[target.service]?.port(port)?.appProtocol,
            ["https", "kubernetes.io/wss"].contains(name), cluster.tls == nil, cluster.source != .fixed([]),
            [.httpRoute, .grpcRoute].contains(owner.kind)
        {
            draft.warn(
                fields.node, "its appProtocol is \(name), but without a BackendTLSPolicy it is called in plaintext")
        }
        if owner.kind == .grpcRoute { cluster.version = .http2 }
        if let identity, cluster.tls?.keyFile == nil {
            cluster.tls?.certificateFile = identity.certificateFile
            cluster.tls?.keyFile = identity.keyFile
        }
        return cluster
    }

    private static func retry(_ fields: PolicyFields) throws -> RetryPlan {
        var rule = RetryPlan.explicit(statuses: Set(try fields.list("codes").map { try $0.int(in: 400...599) }))
        rule.maxAttempts = 1 + (try fields["attempts"]?.int(in: 0...RetryPlan.maxRetries) ?? 2)
        rule.statusAfterReset = 503
        rule.backoff = try fields["backoff"]?.duration()
        return rule
    }

    private func match(_ fields: PolicyFields) throws -> RequestMatch {
        var match = RequestMatch(path: .segments("/"))
        match.conditions = try Self.conditions(fields.list("headers")) { .header($0.lowercased()) }
        guard owner.kind == .httpRoute else {
            try fields["method"]?.fields { try Self.readMethod($0, into: &match) }
            return match
        }
        if let node = fields["path"] { match.path = try node.fields(Self.path) }
        if let node = fields["method"] { match.conditions.append(RequestCondition(.method, .exact(try node.method()))) }
        match.conditions += try Self.conditions(fields.list("queryParams")) { .queryParameter($0) }
        return match
    }

    private static func path(_ fields: PolicyFields) throws -> TextMatch {
        enum Kind { case prefix, exact, regex }
        let kind = try fields["type"]?.choice(["PathPrefix": Kind.prefix, "Exact": .exact, "RegularExpression": .regex])
        if kind == .regex { return .regex(try fields.require("value").regex()) }
        let path = try fields["value"]?.absolutePath() ?? "/"
        return (kind == .exact ? TextMatch.exact(path) : .segments(path)).decoded
    }

    private static func readMethod(_ fields: PolicyFields, into match: inout RequestMatch) throws {
        let (service, method) = (fields["service"], fields["method"])
        guard service != nil || method != nil else { throw fields.node.error("'service' or 'method' is missing") }
        if try isRegex(fields) {
            let parts = try [service, method].map { node in
                let pattern = try node?.regex().pattern.trimmingPrefix("^") ?? "[^/]+"
                return "/(?:\(pattern.dropLast(pattern.hasSuffix("$") ? 1 : 0)))"
            }
            match.path = .regex(try fields.node.regex(parts.joined()))
        } else if let service = try service?.token().trimmingPrefix(".") {
            match.path = try method.map { .exact("/\(service)/\(try $0.token())") } ?? .segments("/\(service)")
        } else if let method {
            // A method without a service becomes a condition, so that it ranks below every match that names a service.
            match.conditions.append(RequestCondition(.path, .regex(try method.regex("/[^/]+/" + method.token()))))
        }
    }

    /// If a name is repeated, only its first condition applies.
    private static func conditions(
        _ nodes: [PolicyNode], subject: (String) -> RequestCondition.Subject
    ) throws -> [RequestCondition] {
        var seen: Set<RequestCondition.Subject> = []
        return try nodes.map { node in
            try node.fields {
                let value = try $0.require("value")
                return try RequestCondition(
                    subject($0.require("name").token()), isRegex($0) ? .regex(value.regex()) : .exact(value.string()))
            }
        }.filter { seen.insert($0.subject).inserted }
    }

    private static func isRegex(_ fields: PolicyFields) throws -> Bool {
        try fields["type"]?.choice(["Exact": false, "RegularExpression": true]) ?? false
    }
}
