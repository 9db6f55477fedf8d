import ApusDocuments
import ApusGateway
import ApusTraffic

/// Reads the native format. Routes are read last, since they can name services of any file.
struct NativeReader {
    private static let defaultTimeout = Duration.seconds(60)

    let draft: PolicyDraft
    private(set) var documents: [PolicyNode] = []
    private var routes: [PolicyNode] = []
    private var tcpRoutes: [PolicyNode] = []
    private var access: PolicyNode?
    private var origins: [String: String] = [:]

    init(draft: PolicyDraft) { self.draft = draft }

    mutating func readSettings(_ written: PolicyNode) throws {
        let document = try draft.environment.expand(written)
        for (key, node) in try document.entries() where !key.hasPrefix("x-") {
            try node.refuseNulls()
            if !["routes", "tcp", "services"].contains(key) { try claim(key, at: node) }
        }
        try document.fields { fields in
            documents.append(document)
            try fields.ignoreExtensions()
            try draft.site.read(fields)
            if let limits = fields["limits"] { draft.warnOfZeroBodyLimit(try PolicyFields(limits)["maxBodyBytes"]) }
            access = fields["access"] ?? access
            if try draft.security.take(document) { fields.ignore("extensionProviders", "meshConfig") }
            routes += try fields.list("routes")
            tcpRoutes += try fields.list("tcp")
            for (name, node) in try fields["services"]?.entries() ?? [] {
                try claim("services.\(name.lowercased())", at: node)
                try draft.readService(node, name: name)
            }
        }
    }

    private mutating func claim(_ key: String, at node: PolicyNode) throws {
        if let first = origins.updateValue(node.origin, forKey: key) { throw node.error("already set at \(first)") }
    }

    /// Completes the defaults of all routes, once the services are known.
    func readDefaults() {
        var options = draft.site.options
        draft.attempt { try readExternal(in: access, into: &options) }
        draft.site.options = options
    }

    func readRoutes() {
        for node in routes { draft.attempt { try node.fields(readRoute) } }
        draft.ownListeners = draft.site.listen.map { ListenerDraft(socket: $0) }
        for node in tcpRoutes { draft.attempt { try node.fields(readTCPRoute) } }
    }

    private func readRoute(_ fields: PolicyFields) throws {
        let (hosts, match) = (try fields.list("host").map { try $0.hostPattern() }, try Self.match(fields))
        let path = try (fields["path"] ?? fields["exact"] ?? fields["regex"] ?? fields["tunnel"])?.string() ?? "/"
        var route = draft.newRoute(
            named: try fields["name"]?.string() ?? (hosts.first?.description ?? "") + path, at: fields.node)
        try readAction(fields, into: &route.traffic)
        try readForwarding(fields, into: &route.traffic)
        try fields["limits"]?.fields { limits in try route.options.limits.read(draft: draft) { limits[$0] } }
        try route.options.read(fields)
        try route.options.readAccess(fields, route: "\(hosts) \(match)")
        Self.bindGroups(of: match.path, in: &route.traffic)
        try readExternal(in: fields["access"], into: &route.options)
        let rules = [RuleTable.Rule(match, route: draft.add(route))]
        draft.defaultClaims += (hosts.isEmpty ? [.any] : hosts).map {
            HostClaim(host: $0, rules: rules, order: .bySpecificity)
        }
    }

    private static func match(_ fields: PolicyFields) throws -> RequestMatch {
        try fields.allowOne(of: "path", "exact", "regex", "tunnel")
        if let node = fields["path"], try node.string().contains("*") {
            throw node.error("a path includes everything below it; leave out the *, or use 'regex'")
        }
        var match = RequestMatch(path: .segments(try fields["path"]?.absolutePath() ?? "/").decoded)
        if let node = fields["exact"] { match.path = .exact(try node.absolutePath()).decoded }
        if let node = fields["regex"] { match.path = .regex(try node.regex()) }
        if let node = fields["tunnel"] { match = .tunnel(to: try node.authority()) }
        match.methods = try fields["methods"]?.list().map { try $0.method() }
        if let node = fields["scheme"] { match.conditions.append(RequestCondition(.scheme, .exact(try node.scheme()))) }
        for key in ["headers", "query"] {
            for (name, node) in try fields[key]?.entries() ?? [] {
                let test = try node.isScalar ? .exact(node.string()) : node.stringMatch()
                match.conditions.append(RequestCondition(key == "query" ? .queryParameter(name) : .header(name), test))
            }
        }
        return match
    }

    private func readAction(_ fields: PolicyFields, into route: inout TrafficRoute) throws {
        try fields.allowOne(of: "to", "split", "redirect", "respond")
        if let node = fields["redirect"] { return route.answer = .redirect(try node.fields(Self.redirect)) }
        if let node = fields["respond"] {
            return route.answer = try node.fields {
                try .fixed(status: $0["status"]?.status() ?? 200, body: Array(($0["body"]?.string() ?? "").utf8))
            }
        }
        try readDestinations(fields, into: &route)
        route.mirrors = try fields.list("mirror").map { try $0.fields(mirror) }
        route.canary = try fields["canary"]?.fields(canary)
    }

    func readDestinations(_ fields: PolicyFields, into route: inout TrafficRoute) throws {
        try fields.allowOne(of: "to", "split")
        route.destinations = try fields["split"]?.list().map { try $0.fields(share) } ?? [.init(cluster(fields))]
        guard route.totalWeight > 0 else { throw try fields.require("split").error("no destination has a weight") }
    }

    private func readForwarding(_ fields: PolicyFields, into route: inout TrafficRoute) throws {
        route.timeout = Self.defaultTimeout
        if let node = fields["timeout"] { route.timeout = try node.isUnlimited ? nil : node.timeout() }
        if let node = fields["attempts"] { route.retry.maxAttempts = try node.int(in: 1...RetryPlan.maxRetries) }
        route.retry.honoursIdempotencyKey = try fields["idempotencyKey"]?.bool() ?? false
        route.pathRewrite = try fields["rewrite"].map { .matched(try $0.urlText()) }
        try fields["requestHeaders"]?.readHeaderOperations(into: &route.requestHeaders, .native(draft))
        try fields["responseHeaders"]?.readHeaderOperations(into: &route.responseHeaders, .native(draft))
    }

    private static func bindGroups(of path: TextMatch, in route: inout TrafficRoute) {
        if case .matched(let text) = route.pathRewrite { route.pathRewrite = RewriteTemplate(text, path: path).rewrite }
        guard case .redirect(var redirect) = route.answer, case .matched(let text) = redirect.path else { return }
        redirect.path = RewriteTemplate(text, path: path).rewrite
        route.answer = .redirect(redirect)
    }

    private static func redirect(_ fields: PolicyFields) throws -> Redirection {
        var redirect = Redirection(status: try fields["status"]?.redirectStatus() ?? 302)
        (redirect.scheme, redirect.authority) = (try fields["scheme"]?.scheme(), try fields["host"]?.authority())
        redirect.path = try fields["path"].map { .matched(try $0.urlText()) }
        if let node = fields["port"] { redirect.port = .number(try node.port()) }
        return redirect
    }

    private func share(_ fields: PolicyFields) throws -> TrafficRoute.Destination {
        var destination = TrafficRoute.Destination(try cluster(fields))
        destination.weight = try fields.require("weight").weight()
        return destination
    }

    /// Reads `to`, which is addresses or the name of a service, `labels` and `healthCheck`.
    func cluster(_ fields: PolicyFields) throws -> UpstreamCluster {
        let node = try fields.require("to")
        var cluster = try UpstreamCluster(addresses: node)
        if node.isScalar, try !node.string().contains(":") {
            cluster = try draft.cluster(
                ServiceName(node.hostName(), namespace: draft.site.namespace), port: nil, at: node)
        }
        if let node = fields["healthCheck"] { cluster.healthCheck = try UpstreamHealthCheck(node) }
        if let labels = try fields["labels"]?.labels() {
            cluster.name += "/" + labels.values.sorted().joined(separator: ",")
            cluster.source = cluster.source.narrowed(to: labels)
            if cluster.source == .fixed([]) { throw try fields.require("labels").error("no endpoint has these labels") }
        }
        return cluster
    }
}
