import Foundation

/// A signed token (RFC 7515, 7.1) taken apart, before anything in it is believed.
package struct JSONWebToken {
    /// Members that bring or point to a key (`jwk`, `jku`, `x5c`, `x5u`) are never read.
    struct Header: Codable, Sendable {
        let algorithm: String
        let keyID: String?
        let type: String?
        /// Extensions that must be understood (RFC 7515, 4.1.11): none are.
        var critical: [String]?

        enum CodingKeys: String, CodingKey {
            case algorithm = "alg"
            case keyID = "kid"
            case type = "typ"
            case critical = "crit"
        }

        /// A media type, so in any case and with or without its first half (RFC 9068, 4; RFC 7515, 4.1.9).
        var isAccessToken: Bool {
            type == accessTokenType || [accessTokenType, "application/" + accessTokenType].contains(type?.lowercased())
        }
    }

    static let accessTokenType = "at+jwt"
    /// The longest token that is looked at, in bytes.
    static let maxLength = 16_384

    let header: Header
    package let payload: [UInt8]
    /// What is signed.
    let content: [UInt8]
    let signature: [UInt8]

    package init(_ text: String) throws(TokenRefusal) {
        guard text.utf8.count <= Self.maxLength else { throw .malformed }
        let parts = text.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        guard parts.count == 3, let head = Base64URL.decode(parts[0]), let payload = Base64URL.decode(parts[1]),
            let header = try? JSONDecoder().decode(Header.self, from: Data(head))
        else { throw .malformed }
        guard let signature = Base64URL.decode(parts[2]), !signature.isEmpty else { throw .signature }
        (self.header, self.payload, self.signature) = (header, payload, signature)
        content = Array(text.utf8[..<parts[1].endIndex])
    }

    package var claimedIssuer: String? {
        struct Payload: Decodable {
            let iss: String
        }
        return try? JSONDecoder().decode(Payload.self, from: Data(payload)).iss
    }
}
