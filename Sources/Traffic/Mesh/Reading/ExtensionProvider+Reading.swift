import ApusAuthorization
import ApusDocuments
import ApusPrimitives

extension ExtensionProvider {
    private static let protocols: [String] = ["envoyExtAuthzHttp", "envoyExtAuthzGrpc"]

    /// Returns the authorization services in a mesh configuration: a bare one, Helm values, an `IstioOperator`, or the
    /// `ConfigMap` of Istio. Providers of tracing and logging are left out. Returns nil for any other document.
    static func nodes(in document: PolicyFields) throws -> [PolicyNode]? {
        func member(_ node: PolicyNode?, _ name: String) throws -> PolicyNode? {
            try node.flatMap { try PolicyFields($0)[name] }
        }
        var configuration: PolicyNode?
        switch try document["kind"]?.string() {
        case nil: configuration = document["meshConfig"] ?? document.node
        case "IstioOperator": configuration = try member(document["spec"], "meshConfig")
        case "ConfigMap":
            guard let node = try? member(document["data"], "mesh"), let text = try? node.string(),
                text.contains("extensionProviders")
            else { return nil }
            configuration = try PolicyNode.documents(in: text, file: "\(node.origin): data.mesh").first
        default: return nil
        }
        return try member(configuration, "extensionProviders")?.list().filter { node in
            try node.entries().contains { $0.name.hasPrefix("envoyExtAuth") }
        }
    }

    /// - Parameter sendsBody: whether `includeRequestBodyInCheck` is supported.
    static func read(_ node: PolicyNode, sendsBody: Bool) throws -> ExtensionProvider {
        try node.refuseNulls()
        let entry = try PolicyFields(node, allowing: ["name"] + protocols)
        try entry.allowOne(of: protocols[0], protocols[1])
        let name = try entry.require("name").resourceName()
        return try (entry[protocols[1]] ?? entry.require(protocols[0])).fields { fields in
            var check = try entry[protocols[1]] == nil ? httpCheck(fields) : ExternalCheck(.envoyGRPC)
            check.timeout = try fields["timeout"]?.duration() ?? .seconds(600)
            check.failsOpen = try fields["failOpen"]?.bool() ?? false
            check.statusOnError = try fields["statusOnError"]?.int(in: 400...599) ?? 403
            if let node = fields["clearRouteCache"], try node.bool() {
                throw node.error("not supported: a request is not routed again after its check")
            }
            if let node = fields["includeRequestBodyInCheck"] {
                guard sendsBody else { throw UnsupportedField.requestBody.error(at: node) }
                try node.fields { body in
                    check.maxBodyBytes = try body.require("maxRequestBytes").int(in: 1...ExternalCheck.bodyLimit)
                    check.allowsPartialBody = try body["allowPartialMessage"]?.bool() ?? false
                    // This field is not needed, because a check always carries the body both as text and as bytes.
                    body.ignore("packAsBytes")
                }
            }
            if let error = check.validationError { throw fields.node.error(error) }
            let service: [String] = try fields.require("service").value("a host, or NAMESPACE/HOST") { text in
                let parts = text.lowercased().split(separator: "/", omittingEmptySubsequences: false).map(String.init)
                return parts.count <= 2 && parts.allSatisfy(HostPort.isHost) ? parts : nil
            }
            return ExtensionProvider(
                name: name, namespace: service.dropLast().first, host: service[service.count - 1],
                port: try fields.require("port").int(in: 1...65_535), check: check)
        }
    }

    private static func httpCheck(_ fields: PolicyFields) throws -> ExternalCheck {
        func names(_ key: String) throws -> [String] { try fields[key]?.strings() ?? [] }
        var check = ExternalCheck(.envoyHTTP(pathPrefix: try fields["pathPrefix"]?.string() ?? ""))
        check.requestHeaders =
            try ["authorization"] + names("includeRequestHeadersInCheck") + names("includeHeadersInCheck")
        check.addedHeaders = try fields["includeAdditionalHeadersInCheck"]?.labels() ?? [:]
        check.upstreamHeaders = try names("headersToUpstreamOnAllow")
        check.clientHeadersOnAllow = try names("headersToDownstreamOnAllow")
        let onDeny = try names("headersToDownstreamOnDeny")
        if !onDeny.isEmpty { check.clientHeadersOnDeny = onDeny }
        return check
    }
}
