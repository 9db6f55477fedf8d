/// Settings for signed auth tokens (JWT, RFC 7519), like etcd's `--auth-token jwt,…`, used instead of stored random
/// tokens. All members need the same key. Members also accept tokens that an etcd server signed with that key.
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
    /// The path of the PEM signing key, or of the raw secret for the HS methods. If nil, tokens can only be verified.
    public var privateKeyFile: String?
    /// The path of a PEM file with the public key or a certificate. It is optional if `privateKeyFile` is set.
    public var publicKeyFile: String?
    /// The lifetime of a token. Using a token does not extend it.
    public var ttl = Duration.seconds(300)

    public init(_ method: Method, privateKeyFile: String? = nil, publicKeyFile: String? = nil) {
        self.method = method
        self.privateKeyFile = privateKeyFile
        self.publicKeyFile = publicKeyFile
    }
}
