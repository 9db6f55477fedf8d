/// The settings for calling an external authorization service, and for using its response.
///
/// Header lists are case-insensitive. A name can begin or end with `*`, and `*` alone matches every header.
public struct ExternalCheck: Hashable, Sendable {
    /// The protocol of the authorization service.
    public enum Style: Hashable, Sendable {
        /// As nginx's `auth_request` and Traefik's `forwardAuth`: a GET of `path`, with the original method and URL in
        /// headers. Any 2xx status allows.
        case forwardAuth(path: String)
        /// Envoy's `ext_authz` over HTTP: the original method, host and path, after a prefix. Only 200 allows. A final
        /// slash of the prefix is kept, so `/check/` asks about `/check//admin`; `/` alone counts as no prefix.
        case envoyHTTP(pathPrefix: String)
        /// Envoy's `envoy.service.auth.v3.Authorization/Check`. The service itself decides which headers are passed on.
        case envoyGRPC
    }

    package static let bodyLimit: Int = 16 << 20
    /// The maximum size of a response body. A denial with a longer body is forwarded without it.
    package static let maxResponseBytes: Int = 1 << 20

    /// The protocol of the authorization service.
    public var style: Style
    /// The client's headers that are sent to the authorization service.
    public var requestHeaders: [String] = ["*"]
    /// Further headers for the authorization service. With `envoyHTTP`, `%REQ(name)%` in a value stands for a header of
    /// the request, and `%%` for a percent sign.
    public var addedHeaders: [String: String] = [:]
    /// The headers of an allowing response that are set on the request. A client's own copies are removed.
    public var upstreamHeaders: [String] = []
    /// The headers of an allowing response that are added to the client's response, such as `set-cookie`.
    public var clientHeadersOnAllow: [String] = []
    /// The headers of a denial that the client gets, besides `Location` and `WWW-Authenticate`.
    public var clientHeadersOnDeny: [String] = ["*"]
    /// The time limit of the check; more than zero.
    public var timeout: Duration = .seconds(10)
    /// Whether a request is allowed if the service cannot be reached, times out or responds with a 5xx status.
    public var failsOpen: Bool = false
    /// The status that the client gets in those cases if `failsOpen` is false: 400 to 599.
    public var statusOnError: Int = 503
    /// If above 0, a request body of up to this size is sent too, and a longer one gets 413. At most 16 MiB.
    public var maxBodyBytes: Int = 0
    /// Whether a body over `maxBodyBytes` is truncated for the check instead of being rejected.
    public var allowsPartialBody: Bool = false
    /// The URL to which a 401 redirects instead. If it ends with `=`, the escaped URL of the request is appended.
    public var signInURL: String?

    /// Creates a check that sends all headers, passes none upstream, and fails closed.
    public init(_ style: Style) { self.style = style }

    package var validationError: String? {
        if let path, !path.hasPrefix("/") && !path.isEmpty || !path.utf8.allSatisfy(Self.isVisible) {
            return "the path of an authorization service must begin with / and have only visible ASCII characters"
        }
        for name in requestHeaders + upstreamHeaders + clientHeadersOnAllow + clientHeadersOnDeny
        where !Self.isToken(name) || name.count(where: { $0 == "*" }) > 1 || name.dropFirst().dropLast().contains("*") {
            return "\(name.debugDescription) is not a header name with an optional * at its start or end"
        }
        for (name, value) in addedHeaders.sorted(by: <) {
            guard Self.isValid(.init(name: name, value: value)), !Self.framing.contains(name.lowercased()) else {
                return "the header \(name.debugDescription) cannot be added to a check"
            }
            if case .envoyHTTP = style, Self.expand(value, { _ in nil }) == nil {
                return "only %REQ(name)% is supported in the value of \(name); write %% for a percent sign"
            }
        }
        guard timeout > .zero else { return "the timeout of a check must be more than zero" }
        guard (400...599).contains(statusOnError) else { return "the status on error must be from 400 to 599" }
        guard (0...Self.bodyLimit).contains(maxBodyBytes) else { return "at most 16 MiB of a body can be checked" }
        return signInURL?.utf8.allSatisfy(Self.isVisible) == false ? "the sign-in URL must be percent-encoded" : nil
    }

    /// The lowercase patterns of the headers that no client may send. Credentials are excluded: their recipient
    /// verifies them, so requests that are not checked may keep them.
    package var reservedHeaders: [String] {
        upstreamHeaders.map { $0.lowercased() }.filter { $0 != "*" && !Self.credentials.contains($0) }
            .filter { !Self.framing.contains($0) }
    }

    /// Returns whether a header matches `reservedHeaders`. As in CGI, `_`, `.` and `-` count as the same character.
    package func reserves(_ name: String) -> Bool {
        func folded(_ name: String) -> String { String(name.map { $0 == "_" || $0 == "." ? "-" : $0 }) }
        return Self.list(reservedHeaders.map(folded), has: folded(name))
    }

    static let credentials: [String] = ["authorization", "cookie"]
    /// The headers that belong to one message or connection, and so are never copied to another.
    static let framing: Set<String> = [
        "host", "connection", "content-length", "expect", "keep-alive", "proxy-connection", "te", "trailer",
        "transfer-encoding", "upgrade", "apus-timeout-ms",
    ]

    private var path: String? {
        switch style {
        case .forwardAuth(let path), .envoyHTTP(let path): path
        case .envoyGRPC: nil
        }
    }

    /// - Parameter name: in lower case.
    static func list(_ patterns: [String], has name: String) -> Bool {
        patterns.lazy.map { $0.lowercased() }.contains { pattern in
            if pattern.hasSuffix("*") { return name.hasPrefix(pattern.dropLast()) }
            return pattern.hasPrefix("*") ? name.hasSuffix(pattern.dropFirst()) : name == pattern
        }
    }

    /// Substitutes Envoy's `%REQ(name?other)%`. Returns nil for any other variable.
    static func expand(_ template: String, _ header: (String) -> String?) -> String? {
        let parts = template.split(separator: "%", omittingEmptySubsequences: false)
        guard parts.count % 2 == 1 else { return nil }
        var text = ""
        for (index, part) in parts.enumerated() {
            if index % 2 == 0 {
                text += part
            } else if part.isEmpty {
                text += "%"
            } else if part.hasPrefix("REQ("), part.hasSuffix(")") {
                let names = part.dropFirst(4).dropLast().split(separator: "?")
                text += names.compactMap { header($0.lowercased()) }.first ?? ""
            } else {
                return nil
            }
        }
        return text
    }

    static func isValid(_ header: Header) -> Bool {
        isToken(header.name) && header.value.utf8.allSatisfy { $0 >= 0x20 && $0 != 0x7F || $0 == 0x09 }
    }

    private static func isToken(_ name: String) -> Bool {
        !name.isEmpty && name.utf8.allSatisfy { isVisible($0) && !#""(),/:;<=>?@[\]{}"#.utf8.contains($0) }
    }

    private static func isVisible(_ byte: UInt8) -> Bool { byte > 0x20 && byte < 0x7F }
}
