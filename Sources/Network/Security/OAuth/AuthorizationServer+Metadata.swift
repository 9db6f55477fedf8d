import Foundation

extension AuthorizationServer {
    /// The endpoint paths that the metadata advertises.
    public enum Path {
        public static let metadata = "/.well-known/oauth-authorization-server"
        public static let keys = "/.well-known/jwks.json"
        public static let authorization = "/oauth/authorize"
        public static let token = "/oauth/token"
        package static let revocation = "/oauth/revoke"
        package static let introspection = "/oauth/introspect"
    }

    /// The JSON document of RFC 8414.
    ///
    /// - Parameter scopes: those to advertise; clients may be registered with others.
    public func metadata(scopes: [String]) throws -> [UInt8] {
        let withSecret = ["client_secret_basic", "client_secret_post"]
        let members: [String: Any] = [
            "issuer": issuer,
            "jwks_uri": issuer + Path.keys,
            "authorization_endpoint": issuer + Path.authorization,
            "token_endpoint": issuer + Path.token,
            "revocation_endpoint": issuer + Path.revocation,
            "introspection_endpoint": issuer + Path.introspection,
            "scopes_supported": scopes,
            "response_types_supported": ["code"],
            "response_modes_supported": ["query"],
            "grant_types_supported": ["authorization_code", "refresh_token", "client_credentials"],
            "code_challenge_methods_supported": ["S256"],
            "token_endpoint_auth_methods_supported": withSecret + ["none"],
            "revocation_endpoint_auth_methods_supported": withSecret + ["none"],
            "introspection_endpoint_auth_methods_supported": withSecret,
            "authorization_response_iss_parameter_supported": true,
        ]
        return Array(
            try JSONSerialization.data(withJSONObject: members, options: [.sortedKeys, .withoutEscapingSlashes]))
    }
}
