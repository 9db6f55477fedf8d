import ApusHTTP
import ApusPrimitives
import ApusTraffic

/// The CORS policy of a route (WHATWG Fetch, section 3.3), enforced by the gateway. The gateway replaces any CORS
/// headers in the service's responses with those of this policy.
public struct CORSPolicy: Sendable, Hashable {
    /// Allows no cross-origin requests. Use it for a route to which `GatewaySettings.cors` must not apply.
    public static let nobody = CORSPolicy()

    /// The allowed origins; nil allows any.
    var origins: [AllowedOrigin]?
    /// Patterns for additional allowed origins, which come from an Istio or Gateway API policy.
    var patterns: [TextMatch] = []
    var otherPreflights = OtherPreflights.refused
    let allowsPrivateNetwork: Bool
    /// The serialized header lines that accompany every `Access-Control-Allow-Origin` header.
    var responseFields: [UInt8]
    let methods: String
    let headers: String
    let maxAgeSeconds: Int64

    /// - Parameters:
    ///   - origins: the allowed origins, such as `https://shop.example`, `http://localhost:3000`,
    ///     `https://*.shop.example` for all subdomains, `*` for any, or `null` for local files and sandboxed frames.
    ///   - methods: the methods that pages can use. They are case-sensitive.
    ///   - headers: the request headers that pages can set, besides those that the standard always allows; `*` for all
    ///     except `Authorization`.
    ///   - exposedHeaders: the response headers that pages can read, besides those that the standard always allows.
    ///   - allowsCredentials: whether pages may send cookies and read the response. It cannot be combined with a `*` in
    ///     any list, nor with the origin `null`, because any page can give itself that origin.
    ///   - maxAge: how long browsers may cache a preflight response, in whole seconds. Browsers cap this time.
    ///   - allowsPrivateNetwork: whether pages from the internet can access the gateway's private network. Browsers ask
    ///     for this permission with `Access-Control-Request-Private-Network`.
    /// - Throws: `GatewayError` that names the invalid value.
    public init(
        origins: [String], methods: [String] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"],
        headers: [String] = ["Authorization", "Content-Type"], exposedHeaders: [String] = [],
        allowsCredentials: Bool = false, maxAge: Duration = .seconds(600), allowsPrivateNetwork: Bool = false
    ) throws(GatewayError) {
        guard !origins.isEmpty else { throw .cors("origins: name at least one, like https://shop.example") }
        var allowed: [AllowedOrigin] = []
        for origin in origins where origin != "*" { allowed.append(try AllowedOrigin(origin)) }
        for method in methods {
            guard method.isToken else { throw .cors("methods: '\(method)' is not a method") }
            let usual = method.uppercased()
            guard method == usual || !RequestFault.methods.contains(usual) else {
                throw .cors("methods: '\(method)' is not \(usual): methods are case-sensitive")
            }
        }
        for name in headers + exposedHeaders where !name.isToken {
            throw .cors("headers: '\(name)' is not a header name")
        }
        guard maxAge >= .zero else { throw .cors("maxAge: \(DurationText.rounded(maxAge)) is negative") }
        if allowsCredentials {
            for (what, list) in [
                ("origins", origins), ("methods", methods), ("headers", headers), ("exposedHeaders", exposedHeaders),
            ] where list.contains("*") {
                throw .cors("\(what): '*' cannot be combined with credentials; list each one")
            }
            guard !origins.contains("null") else {
                throw .cors(
                    "origins: 'null' cannot be combined with credentials, since any page can obtain that origin")
            }
        }
        self.origins = origins.contains("*") ? nil : allowed
        self.allowsPrivateNetwork = allowsPrivateNetwork
        var fields = allowsCredentials ? "access-control-allow-credentials: true\r\n" : ""
        if !exposedHeaders.isEmpty {
            fields += "access-control-expose-headers: \(exposedHeaders.joined(separator: ", "))\r\n"
        }
        responseFields = Array(fields.utf8)
        self.methods = methods.joined(separator: ", ")
        self.headers = headers.joined(separator: ", ")
        maxAgeSeconds = maxAge.components.seconds
    }

    private init() {
        origins = []
        allowsPrivateNetwork = false
        responseFields = []
        methods = ""
        headers = ""
        maxAgeSeconds = 0
    }
}

extension String {
    package var isToken: Bool { !isEmpty && utf8.allSatisfy(ASCII.isToken) }
}
