import ApusText
public import Crypto

/// The public keys of an issuer, as RFC 7517 publishes them.
public struct JSONWebKeySet: Codable, Hashable, Sendable {
    /// An RSA, elliptic-curve (RFC 7518, 6) or Ed25519 key (RFC 8037).
    public struct Key: Codable, Hashable, Sendable {
        public let keyID: String?
        let keyType: String
        let algorithm: String?
        let use: String?
        var operations: [String]?
        let curve: String?
        let x: String?
        let y: String?
        var modulus: String?
        var exponent: String?

        enum CodingKeys: String, CodingKey {
            case keyID = "kid"
            case keyType = "kty"
            case algorithm = "alg"
            case use
            case operations = "key_ops"
            case curve = "crv"
            case x
            case y
            case modulus = "n"
            case exponent = "e"
        }

        public init(_ key: P256.Signing.PublicKey, keyID: String) {
            let point = Array(key.rawRepresentation)
            keyType = "EC"
            curve = "P-256"
            x = Base64URL.encode(point[..<32])
            y = Base64URL.encode(point[32...])
            self.keyID = keyID
            algorithm = SignatureAlgorithm.es256.rawValue
            use = "sig"
        }
    }

    private struct Member: Decodable {
        let key: Key?

        init(from decoder: any Decoder) { key = try? Key(from: decoder) }
    }

    /// The maximum number of keys that are used from one set.
    public static let maxKeys = 64
    /// How long a key set may be cached. The activation and retirement times of signing keys and the cache of
    /// `PublishedKeys` are derived from this.
    public static let maxAgeSeconds: Int64 = 60

    public let keys: [Key]

    public init(keys: [Key]) { self.keys = keys }

    package var canVerify: Bool { keys.contains { VerificationKey($0) != nil } }

    /// Skips members that are not keys (RFC 7517, 5).
    public init(from decoder: any Decoder) throws {
        keys = try decoder.container(keyedBy: CodingKeys.self).decode([Member].self, forKey: .keys).compactMap(\.key)
    }
}
