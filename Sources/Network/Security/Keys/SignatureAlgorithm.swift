/// The `alg` of a token (RFC 7518, 3.1). There is no HMAC, because a published key is not a secret.
public enum SignatureAlgorithm: String, CaseIterable, Sendable {
    case rs256 = "RS256"
    case rs384 = "RS384"
    case rs512 = "RS512"
    case ps256 = "PS256"
    case ps384 = "PS384"
    case ps512 = "PS512"
    case es256 = "ES256"
    case es384 = "ES384"
    case es512 = "ES512"
    /// With the curve Ed25519 only.
    case edDSA = "EdDSA"
    case ed25519 = "Ed25519"
}
