import ApusPatterns
package import ApusTraffic

extension CORSPolicy {
    package enum OtherPreflights: Sendable {
        /// The gateway responds with 403.
        case refused
        /// The gateway responds with 200, but without CORS headers.
        case answered
        case forwarded
    }

    /// Creates a policy with the semantics of Istio and the Gateway API: a response echoes the request's origin instead
    /// of sending `*`, and wildcards can be combined with credentials.
    package init(
        matching patterns: [TextMatch], methods: [String], headers: [String], exposedHeaders: [String],
        allowsCredentials: Bool, maxAge: Duration, otherPreflights: OtherPreflights
    ) throws(GatewayError) {
        try self.init(
            origins: ["*"], methods: methods, headers: headers, exposedHeaders: exposedHeaders, maxAge: maxAge)
        (origins, self.patterns, self.otherPreflights) = ([], patterns, otherPreflights)
        if allowsCredentials { responseFields += "access-control-allow-credentials: true\r\n".utf8 }
    }

    /// Converts an origin pattern (`*`, `https://*`, `https://*.shop.example` or an exact origin) to a `TextMatch`.
    package static func match(forOrigin origin: String) throws(GatewayError) -> TextMatch {
        if origin == "*" || origin.hasSuffix("://*") { return .prefix(String(origin.dropLast())) }
        let text = try AllowedOrigin(origin).text
        guard text.contains("*") else { return .exact(text) }
        let pattern = text.replacing(".", with: "\\.").replacing("+", with: "\\+").replacing("*", with: "[\\w.-]+")
        do { return .regex(try LinearRegex(pattern)) } catch { throw .cors("origins: '\(origin)': \(error)") }
    }

    var isImported: Bool { otherPreflights != .refused }

    var summary: String {
        guard let origins, !patterns.contains(.any) else { return "any origin" }
        let all = origins.map { "is \($0.text)" } + patterns.map(\.description)
        return all.isEmpty ? "no origin" : "origin " + all.joined(separator: ", or ")
    }
}
