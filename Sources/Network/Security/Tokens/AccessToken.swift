import ApusText
public import Crypto
import Foundation

/// The claims of an access token to be issued (RFC 9068).
public struct AccessToken: Encodable, Sendable {
    private let issuer: String
    private let audience: String
    private let subject: String
    private let clientID: String
    private let scope: String?
    private let sessionID: String
    private let tokenID = Base64URL.encode(Secrets.randomBytes(16))
    private let issuedAt: Int64
    private let notBefore: Int64
    private let expiresAt: Int64

    private enum CodingKeys: String, CodingKey {
        case issuer = "iss"
        case audience = "aud"
        case subject = "sub"
        case clientID = "client_id"
        case scope
        case sessionID = "sid"
        case tokenID = "jti"
        case issuedAt = "iat"
        case notBefore = "nbf"
        case expiresAt = "exp"
    }

    /// Creates the claims. `issuedAt` and `expiresAt` are seconds since 1970.
    public init(
        issuer: String, audience: String, subject: String, clientID: String, scopes: [String]? = nil,
        sessionID: String, issuedAt: Int64, expiresAt: Int64
    ) {
        (self.issuer, self.audience, self.subject, self.clientID) = (issuer, audience, subject, clientID)
        (scope, self.sessionID) = (scopes?.joined(separator: " "), sessionID)
        (self.issuedAt, notBefore, self.expiresAt) = (issuedAt, issuedAt, expiresAt)
    }

    /// The lifetime, without the second that rounding up its end may have added.
    var lifetimeSeconds: Int64 { expiresAt - issuedAt - 1 }

    /// The token, signed with ES256.
    public func signed(with key: P256.Signing.PrivateKey, keyID: String) throws -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        let header = JSONWebToken.Header(
            algorithm: SignatureAlgorithm.es256.rawValue, keyID: keyID, type: JSONWebToken.accessTokenType)
        let content = Base64URL.encode(try encoder.encode(header)) + "." + Base64URL.encode(try encoder.encode(self))
        let signature = try key.signature(for: Array(content.utf8))
        return content + "." + Base64URL.encode(signature.rawRepresentation)
    }
}
