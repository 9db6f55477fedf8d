import ApusPrimitives
import Foundation

/// The stored state of a trust domain, under one key.
struct TrustRecord: Codable, Sendable {
    static let prefix: Bytes = "apus/mesh-identity/"
    static let key = prefix + "trust"
    /// The maximum size of `users` and of `generations`, because the record is read for every certificate issued.
    static let maxRules = 1000

    var version = 1
    var trust: Trust
    /// The MAC of `trust`; see `AuthorityKey`.
    var seal: Data
    /// The identities of Unix users, by user ID.
    var users: [String: SPIFFEID] = [:]
    /// How often each ID was revoked. Certificates and tokens of an earlier generation are not accepted as proof.
    var generations: [String: Int] = [:]

    func generation(of id: SPIFFEID) -> Int { generations[id.description] ?? 0 }
}

/// The stored state of a join token, under the hash of its secret.
struct TokenRecord: Codable, Sendable {
    struct Use: Codable {
        /// The pin of the key that redeemed the token.
        let key: String
        let at: Int64
    }

    /// How long the record outlives its token, so that a rejection can give the reason.
    static let retentionSeconds: Int64 = 86_400

    var version = 1
    let id: SPIFFEID
    let generation: Int
    let expires: Int64
    var use: Use?

    static func key(digest: String) -> Bytes { TrustRecord.prefix + Bytes("tokens/\(digest)") }
}

/// JSON with a member `version`, in the store or in a file.
enum VersionedJSON {
    private struct Head: Decodable {
        let version: Int
    }

    static func encode(_ value: some Encodable) throws -> Data {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return try encoder.encode(value)
    }

    /// - Parameter source: where the bytes come from, for error messages.
    static func decode<Value: Decodable>(_ bytes: some Sequence<UInt8>, from source: String) throws(IdentityError)
        -> Value
    {
        let data = Data(bytes)
        if let head = try? JSONDecoder().decode(Head.self, from: data), head.version != 1 {
            throw IdentityError(.invalid, "\(source) has format \(head.version), and this Apus reads format 1")
        }
        guard let value = try? JSONDecoder().decode(Value.self, from: data) else {
            throw IdentityError(.invalid, "\(source) is damaged")
        }
        return value
    }
}
