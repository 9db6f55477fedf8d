import ApusDocuments
import ApusGateway
import ApusPatterns
import ApusTraffic
import Foundation

/// Reads the actions of an entry of `http`. Absent fields leave the route unchanged, so a delegate inherits them.
struct IstioRouteReader {
    private static let grpcStatuses = [
        "OK", "CANCELLED", "UNKNOWN", "INVALID_ARGUMENT", "DEADLINE_EXCEEDED", "NOT_FOUND", "ALREADY_EXISTS",
        "PERMISSION_DENIED", "RESOURCE_EXHAUSTED", "FAILED_PRECONDITION", "ABORTED", "OUT_OF_RANGE", "UNIMPLEMENTED",
        "INTERNAL", "UNAVAILABLE", "DATA_LOSS", "UNAUTHENTICATED",
    ]

    let draft: PolicyDraft
    let namespace: String
    /// The port that the route matches, which is the default for its destinations.
    let port: Int?

    func read(_ fields: PolicyFields, into route: inout GatewayPolicy.Route) throws {
        // WebSocket is always enabled.
        fields.ignore("websocketUpgrade")
        try readAction(fields, into: &route.traffic)
        try readMirrors(fields, into: &route.traffic)
        if let node = fields["timeout"] { route.traffic.timeout = try node.timeout() }
        if let node = fields["retries"] { route.traffic.retry = try node.fields(RetryPlan.init(istio:)) }
        if let node = fields["fault"] { route.traffic.fault = try node.fields(Self.fault) }
        if let node = fields["corsPolicy"] { route.options.cors = try node.locating { try node.fields(Self.cors) } }
    }

    private func readAction(_ fields: PolicyFields, into route: inout TrafficRoute) throws {
        try fields.allowOne(of: "route", "redirect", "directResponse", "delegate")
        try fields.allowOne(of: "redirect", "rewrite")
        if let node = fields["redirect"] {
            route.answer = .redirect(try node.fields(Self.redirect))
        } else if let node = fields["directResponse"] {
            route.answer = try node.fields {
                .fixed(status: try $0.require("status").status(), body: try $0["body"]?.fields(Self.body) ?? [])
            }
        } else if fields["delegate"] == nil {
            try readDestinations(fields, allowsHeaders: true, into: &route)
        }
        try fields["headers"]?.istioHeaders(request: &route.requestHeaders, response: &route.responseHeaders)
        try fields["rewrite"]?.fields { rewrite in
            try rewrite.allowOne(of: "uri", "uriRegexRewrite")
            if let node = rewrite["authority"] { route.requestHeaders.authority = try node.authority() }
            // A single space is the customary way to strip a prefix.
            if let node = rewrite["uri"] {
                route.pathRewrite = try .matched(node.string() == " " ? "" : node.urlText())
            }
            if let node = rewrite["uriRegexRewrite"] { route.pathRewrite = try node.fields(Self.regexRewrite) }
        }
    }

    func readDestinations(_ fields: PolicyFields, allowsHeaders: Bool, into route: inout TrafficRoute) throws {
        route.destinations = try fields.require("route").list().map { node in
            try node.fields { try destination($0, allowsHeaders: allowsHeaders) }
        }
        if route.destinations.count == 1 { route.destinations[0].weight = 1 }
        guard route.totalWeight > 0 else { throw try fields.require("route").error("no destination has a weight") }
    }

    private func destination(_ fields: PolicyFields, allowsHeaders: Bool) throws -> TrafficRoute.Destination {
        var destination = TrafficRoute.Destination(try cluster(fields.require("destination")))
        destination.weight = try fields["weight"]?.weight() ?? 0
        guard allowsHeaders else { return destination }
        try fields["headers"]?.istioHeaders(
            request: &destination.requestHeaders, response: &destination.responseHeaders)
        return destination
    }

    private func cluster(_ node: PolicyNode) throws -> UpstreamCluster {
        try node.fields {
            try draft.cluster(
                ServiceName($0.require("host").hostName(), namespace: namespace),
                port: $0["port"]?.portSelector() ?? port,
                subset: $0["subset"]?.hostName(), at: node)
        }
    }

    private func readMirrors(_ fields: PolicyFields, into route: inout TrafficRoute) throws {
        try fields.allowOne(of: "mirror", "mirrors")
        let legacy = try (fields["mirrorPercent"] ?? fields["mirror_percent"])?.share()
        let share = try fields["mirrorPercentage"]?.percentValue() ?? legacy
        if let node = fields["mirror"] { route.mirrors = [draft.mirror(to: try cluster(node), share: share)] }
        guard let list = try fields["mirrors"]?.list() else { return }
        route.mirrors = try list.map { node in
            try node.fields {
                try draft.mirror(to: cluster($0.require("destination")), share: $0["percentage"]?.percentValue())
            }
        }
    }

    private static func regexRewrite(_ fields: PolicyFields) throws -> PathRewrite {
        let (regex, template) = (try fields.require("match").regex(), try fields["rewrite"]?.urlText() ?? "")
        guard regex.accepts(template: template) else {
            throw try fields.require("rewrite").error(
                "a backslash must be followed by the number of a group of 'match'")
        }
        return .regex(regex, template: template)
    }

    private static func redirect(_ fields: PolicyFields) throws -> Redirection {
        try fields.allowOne(of: "port", "derivePort")
        try fields.allowOne(of: "uri", "prefixRewrite")
        var redirect = Redirection(status: try fields["redirectCode"]?.redirectStatus() ?? 301)
        (redirect.scheme, redirect.authority) = (try fields["scheme"]?.scheme(), try fields["authority"]?.authority())
        if let node = fields["uri"] { redirect.path = .whole(try node.urlText()) }
        if let node = fields["prefixRewrite"] { redirect.path = .matched(try node.urlText()) }
        if let node = fields["port"] { redirect.port = .number(try node.port()) }
        if let node = fields["derivePort"] {
            redirect.port = try node.choice(["FROM_PROTOCOL_DEFAULT": .schemeDefault, "FROM_REQUEST_PORT": .ofRequest])
        }
        return redirect
    }

    private static func body(_ fields: PolicyFields) throws -> [UInt8] {
        try fields.allowOne(of: "string", "bytes")
        if let node = fields["bytes"] { return Array(try node.value("base64") { Data(base64Encoded: $0) }) }
        return Array(try fields.require("string").string().utf8)
    }

    private static func fault(_ fields: PolicyFields) throws -> InjectedFault {
        func share(_ fields: PolicyFields) throws -> Double {
            let legacy = try fields["percent"]?.share()
            return try fields["percentage"]?.percentValue() ?? legacy ?? 0
        }
        var fault = InjectedFault()
        try fields["delay"]?.fields {
            (fault.delay, fault.delayShare) = (try $0.require("fixedDelay").duration(), try share($0))
        }
        try fields["abort"]?.fields { abort in
            try abort.allowOne(of: "httpStatus", "grpcStatus")
            let code = try abort["grpcStatus"]?.value("a gRPC status like UNAVAILABLE", grpcStatuses.firstIndex(of:))
            fault.abort = try code.map { .grpc(status: $0) } ?? .http(status: abort.require("httpStatus").status())
            fault.abortShare = try share(abort)
        }
        return fault
    }

    private static func cors(_ fields: PolicyFields) throws -> CORSPolicy {
        let origins =
            try fields.list("allowOrigins").map { try $0.stringMatch() }
            + fields.list("allowOrigin").map { TextMatch.exact(try $0.string()) }
        let forwards = try fields["unmatchedPreflights"]?.choice([
            "UNSPECIFIED": true, "FORWARD": true, "IGNORE": false,
        ])
        return try CORSPolicy(
            fields, origins: origins.map { [.exact("*"), .prefix("*")].contains($0) ? .any : $0 },
            maxAge: fields["maxAge"]?.duration(), otherPreflights: forwards ?? true ? .forwarded : .answered)
    }
}
