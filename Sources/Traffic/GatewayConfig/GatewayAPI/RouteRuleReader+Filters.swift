import ApusDocuments
import ApusGateway
import ApusTraffic

extension RouteRuleReader {
    /// The types of filter. Each case is named after the field that holds the filter's settings.
    private enum Filter: String {
        case requestHeaderModifier, responseHeaderModifier, requestRedirect, urlRewrite, requestMirror, cors
        case externalAuth
    }

    func readFilters(_ rule: PolicyFields, into route: inout GatewayPolicy.Route) throws {
        try eachFilter(rule) { filter, fields in
            switch filter {
            case .requestHeaderModifier: try Self.readHeaders(fields, into: &route.traffic.requestHeaders)
            case .responseHeaderModifier: try Self.readHeaders(fields, into: &route.traffic.responseHeaders)
            case .requestRedirect: route.traffic.answer = .redirect(try Self.redirect(fields))
            case .urlRewrite:
                if let node = fields["hostname"] { route.traffic.requestHeaders.authority = try node.hostName() }
                route.traffic.pathRewrite = try fields["path"]?.fields(Self.pathRewrite)
            case .requestMirror: if let mirror = try mirror(fields) { route.traffic.mirrors.append(mirror) }
            case .externalAuth: try readExternalAuth(fields, into: &route.options)
            case .cors: route.options.cors = try fields.node.locating { try Self.cors(fields) }
            }
        }
    }

    func readBackendFilters(_ backend: PolicyFields, isOnly: Bool, into route: inout GatewayPolicy.Route) throws {
        let index = route.traffic.destinations.count - 1
        var destination = route.traffic.destinations[index]
        try eachFilter(backend) { filter, fields in
            switch filter {
            case .requestHeaderModifier: try Self.readHeaders(fields, into: &destination.requestHeaders)
            case .responseHeaderModifier: try Self.readHeaders(fields, into: &destination.responseHeaders)
            case .requestRedirect: destination.redirect = try Self.redirect(fields)
            case .urlRewrite:
                if let node = fields["hostname"] { destination.requestHeaders.authority = try node.hostName() }
                destination.pathRewrite = try fields["path"]?.fields(Self.pathRewrite)
            case .requestMirror:
                guard var mirror = try mirror(fields) else { return }
                mirror.destination = index
                route.traffic.mirrors.append(mirror)
            // A preflight gets its response before a backend is chosen.
            case .cors where isOnly: route.options.cors = try fields.node.locating { try Self.cors(fields) }
            default: throw fields.node.error("not supported for one of several backends; move it to the rule")
            }
            if route.traffic.pathRewrite != nil, destination.pathRewrite != nil || destination.redirect != nil {
                throw fields.node.error("cannot be combined with a rewrite of the path in the rule")
            }
        }
        route.traffic.destinations[index] = destination
    }

    private func eachFilter(_ holder: PolicyFields, _ read: (Filter, PolicyFields) throws -> Void) throws {
        var seen: Set<Filter> = []
        for node in try holder.list("filters") {
            try node.fields { fields in
                let filter: Filter = try fields.require("type").choice([
                    "RequestHeaderModifier": .requestHeaderModifier, "ResponseHeaderModifier": .responseHeaderModifier,
                    "RequestRedirect": .requestRedirect, "URLRewrite": .urlRewrite, "RequestMirror": .requestMirror,
                    "CORS": .cors, "ExternalAuth": .externalAuth,
                ])
                guard seen.insert(filter).inserted || filter == .requestMirror else {
                    throw node.error("this type of filter cannot be repeated")
                }
                guard !seen.isSuperset(of: [.requestRedirect, .urlRewrite]) else {
                    throw node.error("RequestRedirect cannot be combined with URLRewrite")
                }
                try fields.require(filter.rawValue).fields { try read(filter, $0) }
            }
        }
    }

    private func mirror(_ fields: PolicyFields) throws -> MirrorRule? {
        try fields.allowOne(of: "percent", "fraction")
        let fraction = try fields["fraction"]?.fields {
            let whole = try $0["denominator"]?.int(in: 1...Int(Int32.max)) ?? 100
            return Double(try $0.require("numerator").int(in: 0...whole)) / Double(whole)
        }
        let share = try fields["percent"]?.share() ?? fraction
        return try fields.require("backendRef").fields(backend).map { draft.mirror(to: $0, share: share) }
    }

    private static func readHeaders(_ fields: PolicyFields, into changes: inout HeaderChanges) throws {
        func pairs(_ key: String) throws -> [(String, PolicyNode)] {
            try fields.list(key).map { try $0.fields { try ($0.require("name").token(), $0.require("value")) } }
        }
        for (name, node) in try pairs("set") { try changes.set(name, to: node, .gatewayAPI) }
        changes.add = try pairs("add").map { try HeaderSyntax.gatewayAPI.header(named: $1.editableHeader($0), $1) }
        changes.remove = try fields.list("remove").map { try $0.editableHeader($0.string()) }
    }

    private static func redirect(_ fields: PolicyFields) throws -> Redirection {
        var redirect = Redirection(status: try fields["statusCode"]?.redirectStatus() ?? 302)
        (redirect.scheme, redirect.authority) = (try fields["scheme"]?.scheme(), try fields["hostname"]?.hostName())
        redirect.path = try fields["path"]?.fields(pathRewrite)
        redirect.port =
            try fields["port"].map { .number(try $0.port()) } ?? (redirect.scheme == nil ? .ofRequest : .schemeDefault)
        return redirect
    }

    private static func pathRewrite(_ fields: PolicyFields) throws -> PathRewrite {
        try fields.require("type").choice(["ReplaceFullPath": true, "ReplacePrefixMatch": false])
            ? .whole(fields.require("replaceFullPath").urlText())
            : .matched(fields.require("replacePrefixMatch").urlText())
    }

    private static func cors(_ fields: PolicyFields) throws -> CORSPolicy {
        try CORSPolicy(
            fields, origins: fields.list("allowOrigins").map { try CORSPolicy.match(forOrigin: $0.string()) },
            maxAge: fields["maxAge"].map { .seconds(try $0.int(in: 0...Int(Int32.max))) }, otherPreflights: .answered)
    }
}
