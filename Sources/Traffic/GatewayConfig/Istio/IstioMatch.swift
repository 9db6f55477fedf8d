import ApusDocuments
import ApusGateway
import ApusTraffic

/// One entry of a `match`: its conditions on the request, and the gateways and port to which it applies.
struct IstioMatch {
    static let mesh = "mesh"
    private static let pseudoHeaders: [String: RequestCondition.Subject] = [
        ":method": .method, ":scheme": .scheme, ":authority": .authority, "host": .authority, ":path": .path,
    ]

    var request = RequestMatch()
    var port: Int?
    /// The gateways of this match. If there are any, they override those of the `VirtualService`.
    var gateways: [String] = []
    /// Whether `sourceLabels` and `sourceNamespace` fit the gateway.
    var fitsSource = true

    /// Reads `gateways`. Each result is `mesh` or `namespace/name`.
    static func gateways(_ fields: PolicyFields, namespace: String) throws -> [String] {
        try (fields["gateways"]?.strings() ?? []).map { text in
            let name = String(text.trimmingPrefix("./"))
            if name == mesh || name.contains("/") { return name }
            let labels = name.split(separator: ".")
            return labels.count > 1 ? "\(labels[1])/\(labels[0])" : "\(namespace)/\(name)"
        }
    }

    /// Combines this match with a delegate's. Returns nil if the delegate's names another port or gateway.
    func narrowed(by child: IstioMatch) -> IstioMatch? {
        if let port, let other = child.port, port != other { return nil }
        guard gateways.isEmpty || child.gateways.allSatisfy(gateways.contains) else { return nil }
        var both = child
        if child.request.path == RequestMatch().path {
            both.request.path = request.path
        } else {
            both.request.conditions.append(RequestCondition(.path, request.path))
        }
        both.request.conditions += request.conditions
        both.port = port ?? child.port
        if child.gateways.isEmpty { both.gateways = gateways }
        both.fitsSource = fitsSource && child.fitsSource
        return both
    }
}

extension IstioMatch {
    init(_ fields: PolicyFields, namespace: String, site: SiteSettings) throws {
        fields.ignore("name", "statPrefix")
        if let uri = fields["uri"] { request.path = try uri.stringMatch().decoded }
        request.path.ignoresCase = try fields["ignoreUriCase"]?.bool() ?? false
        for (key, subject) in [
            ("method", RequestCondition.Subject.method), ("scheme", .scheme), ("authority", .authority),
        ] {
            if let node = fields[key] { request.conditions.append(RequestCondition(subject, try node.stringMatch())) }
        }
        for key in ["headers", "withoutHeaders"] {
            for (name, node) in try fields[key]?.entries() ?? [] {
                guard let subject = Self.pseudoHeaders[name.lowercased()] ?? (name.isToken ? .header(name) : nil) else {
                    throw node.error(
                        name.hasPrefix("@") ? "routing by JWT claims is not supported" : "not a header name")
                }
                request.conditions.append(
                    RequestCondition(subject, try node.stringMatch(), isNegated: key != "headers"))
            }
        }
        for (name, node) in try fields["queryParams"]?.entries() ?? [] {
            request.conditions.append(RequestCondition(.queryParameter(name), try node.stringMatch()))
        }
        try readSource(fields, namespace: namespace, site: site)
    }

    /// Reads the fields that matches of HTTP, TCP and TLS share.
    mutating func readSource(_ fields: PolicyFields, namespace: String, site: SiteSettings) throws {
        port = try fields["port"]?.port()
        gateways = try Self.gateways(fields, namespace: namespace)
        let source = try fields["sourceNamespace"]?.string() ?? site.namespace
        fitsSource = try (fields["sourceLabels"]?.labels() ?? [:]).selects(site.labels) && source == site.namespace
    }
}
