/// An error response (RFC 6749, 4.1.2.1 and 5.2). It encodes as the response body.
public struct OAuthError: Error, Hashable, Encodable, Sendable {
    public struct Code: RawRepresentable, Hashable, Encodable, Sendable {
        public let rawValue: String

        public init(rawValue: String) { self.rawValue = rawValue }

        package static let invalidRequest = Self(rawValue: "invalid_request")
        package static let invalidClient = Self(rawValue: "invalid_client")
        package static let invalidGrant = Self(rawValue: "invalid_grant")
        package static let invalidScope = Self(rawValue: "invalid_scope")
        package static let unauthorizedClient = Self(rawValue: "unauthorized_client")
        package static let unsupportedGrantType = Self(rawValue: "unsupported_grant_type")
        package static let unsupportedResponseType = Self(rawValue: "unsupported_response_type")
        package static let accessDenied = Self(rawValue: "access_denied")
    }

    public let code: Code
    /// The description for the client's developer. It echoes nothing from the request.
    public let message: String
    /// Where to send the browser with this error. Nil when the redirect URI cannot be trusted: then show `message`.
    public internal(set) var location: String?

    private enum CodingKeys: String, CodingKey {
        case code = "error"
        case message = "error_description"
    }

    /// The HTTP status. A 401 needs `WWW-Authenticate: Basic`.
    public var status: Int { code == .invalidClient ? 401 : 400 }

    public init(_ code: Code, _ message: String) { (self.code, self.message) = (code, message) }
}
