import ApusDocuments
import ApusGateway
import ApusPatterns
import ApusPlacement
import ApusTraffic

/// Reads the `rules` of an `HTTPRoute` or a `GRPCRoute`.
struct RouteRuleReader {
    let draft: PolicyDraft
    let owner: KubernetesObject
    let grants: [ReferenceGrant]
    /// What the `Gateway` presents to backends with TLS.
    let identity: GatewayAPIReader.ClientIdentity?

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
        route.traffic.destinations = try fields.list("backendRefs").map { try $0.fields(destination) }
        try readFilters(fields, into: &route)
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
        try readFilters(fields, into: &destination)
        return destination
    }

    /// Nil if the reference is not allowed.
    func backend(_ fields: PolicyFields) throws -> UpstreamCluster? {
        let target = try ObjectReference(fields, from: owner, kinds: "Service", "ServiceImport", "Hostname")
        var cluster = try draft.cluster(target.service, port: fields["port"]?.port(), at: fields.node)
        guard target.isGranted(to: owner, by: grants) else {
            draft.warn(fields.node, "no ReferenceGrant allows \(target.title), so it gets no requests")
            return nil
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
            // As a condition, it ranks below every match that names a service.
            match.conditions.append(RequestCondition(.path, .regex(try method.regex("/[^/]+/" + method.token()))))
        }
    }

    /// Of several for one name, only the first counts.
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
