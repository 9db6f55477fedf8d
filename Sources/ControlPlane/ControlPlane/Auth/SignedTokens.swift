/// Signed tokens (JWT, RFC 7519) instead of random ones that the members store: etcd's `--auth-token jwt,…`. All members need
/// the same key. Tokens of an etcd with that key are accepted too.
public struct SignedTokens: Hashable, Sendable {
    /// Signature algorithms (RFC 7518, RFC 8037).
    public enum Method: String, CaseIterable, Sendable {
        case rs256 = "RS256"
        case rs384 = "RS384"
        case rs512 = "RS512"
        case ps256 = "PS256"
        case ps384 = "PS384"
        case ps512 = "PS512"
        case es256 = "ES256"
        case es384 = "ES384"
        case es512 = "ES512"
        case hs256 = "HS256"
        case hs384 = "HS384"
        case hs512 = "HS512"
        case edDSA = "EdDSA"
    }

    public var method: Method
    /// A PEM file; for HS256, HS384 and HS512, the raw secret. Without it, this member verifies tokens but issues none.
    public var privateKeyFile: String?
    /// A PEM file with a key or a certificate; not needed with `privateKeyFile`.
    public var publicKeyFile: String?
    /// Lifetime of a token, whether it is used or not.
    public var ttl = Duration.seconds(300)

    public init(_ method: Method, privateKeyFile: String? = nil, publicKeyFile: String? = nil) {
        self.method = method
        self.privateKeyFile = privateKeyFile
        self.publicKeyFile = publicKeyFile
    }
}
