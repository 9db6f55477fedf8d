import ApusPrimitives
import Foundation

/// What the store holds of a trust domain, under one key.
struct TrustRecord: Codable, Sendable {
    static let prefix: Bytes = "apus/mesh-identity/"
    static let key = prefix + "trust"
    /// Of `users` and of `generations`, each: the record is read for every certificate.
    static let maxRules = 1000

    var version = 1
    var trust: Trust
    /// Of `trust`; see `AuthorityKey`.
    var seal: Data
    /// Who a Unix user is, by the user's number.
    var users: [String: SPIFFEID] = [:]
    /// How often an id was revoked. Certificates and tokens of an earlier generation prove nothing.
    var generations: [String: Int] = [:]

    func generation(of id: SPIFFEID) -> Int { generations[id.description] ?? 0 }
}

/// What the store holds of a join token, under the hash of its secret.
struct TokenRecord: Codable, Sendable {
    struct Use: Codable {
        /// The pin of the key that it was used for.
        let key: String
        let at: Int64
    }

    /// How long the record outlives its token, so that a refusal can give the reason.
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

    /// - Parameter place: where it is from, for the message.
    static func decode<Value: Decodable>(_ bytes: some Sequence<UInt8>, from place: String) throws(IdentityError)
        -> Value
    {
        let data = Data(bytes)
        if let head = try? JSONDecoder().decode(Head.self, from: data), head.version != 1 {
            throw IdentityError(.invalid, "\(place) has format \(head.version), and this Apus reads format 1")
        }
        guard let value = try? JSONDecoder().decode(Value.self, from: data) else {
            throw IdentityError(.invalid, "\(place) is damaged")
        }
        return value
    }
}
