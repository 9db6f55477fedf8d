import ApusJSON
import ApusSecurity
import ApusText
import Crypto
import Foundation

/// The key of an ACME account, which signs each request as a JSON Web Signature (RFC 8555, section 6.2).
struct ACMEAccountKey: Sendable {
    /// A JSON Web Signature in its flattened JSON serialization (RFC 7515, section 7.2.2).
    struct Signed: Encodable {
        let protected: String
        let payload: String
        let signature: String
    }

    private struct Header: Encodable {
        let alg: String
        let url: String
        var nonce: String?
        var kid: String?
        var jwk: [String: String]?
    }

    let key: P256.Signing.PrivateKey

    /// The public key as a JSON Web Key. It has only the members that RFC 7638 includes in a key's thumbprint.
    private var jwk: [String: String] {
        let point = Array(key.publicKey.rawRepresentation)
        return ["crv": "P-256", "kty": "EC", "x": Base64URL.encode(point[..<32]), "y": Base64URL.encode(point[32...])]
    }

    static func json(_ value: some Encodable) throws -> Data { try JSONCoding.encoder().encode(value) }

    func keyAuthorization(for token: String) throws -> String {
        "\(token).\(Base64URL.encode(Array(SHA256.hash(data: try Self.json(jwk)))))"
    }

    /// - Parameter account: the URL of the ACME account. With nil, the header carries the public key instead.
    func sign(_ payload: Data, url: String, nonce: String, account: String?) throws -> Signed {
        let header = Header(
            alg: SignatureAlgorithm.es256.rawValue, url: url, nonce: nonce, kid: account,
            jwk: account == nil ? jwk : nil)
        return try Self.signed(payload, header: header) { Array(try key.signature(for: $0).rawRepresentation) }
    }

    /// Returns the `externalAccountBinding` of a request for a new account at `url`.
    func binding(keyID: String, macKey: [UInt8], url: String) throws -> Signed {
        try Self.signed(Self.json(jwk), header: Header(alg: "HS256", url: url, kid: keyID)) {
            Array(HMAC<SHA256>.authenticationCode(for: $0, using: SymmetricKey(data: macKey)))
        }
    }

    private static func signed(_ payload: Data, header: Header, by sign: ([UInt8]) throws -> [UInt8]) throws -> Signed {
        let (protected, content) = (Base64URL.encode(try json(header)), Base64URL.encode(payload))
        let signature = try sign(Array("\(protected).\(content)".utf8))
        return Signed(protected: protected, payload: content, signature: Base64URL.encode(signature))
    }
}
