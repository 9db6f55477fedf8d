package import Crypto
package import CryptoExtras

/// A key that verifies the signatures of tokens (RFC 7518, 3; RFC 8037).
package enum SignatureKey: Sendable {
    case rsa(_RSA.Signing.PublicKey)
    case p256(P256.Signing.PublicKey)
    case p384(P384.Signing.PublicKey)
    case p521(P521.Signing.PublicKey)
    case ed25519(Curve25519.Signing.PublicKey)
    /// A shared secret. It never comes from a key set, because a published key is not a secret.
    case hmac(SymmetricKey)

    /// Returns whether the signature is valid. The key decides which algorithms are possible, and the token only picks
    /// among them.
    func hasSigned(_ token: JSONWebToken) -> Bool {
        (try? isValid(token.signature, for: token.content, by: token.header.algorithm)) ?? false
    }

    private func isValid(_ signature: [UInt8], for content: [UInt8], by algorithm: String) throws -> Bool {
        func rsa(_ key: _RSA.Signing.PublicKey, _ digest: some Digest) -> Bool {
            let padding: _RSA.Signing.Padding = algorithm.hasPrefix("PS") ? .PSS : .insecurePKCS1v1_5
            return key.isValidSignature(.init(rawRepresentation: signature), for: digest, padding: padding)
        }
        func hmac<Hash: HashFunction>(_ key: SymmetricKey, _: Hash.Type) -> Bool {
            HMAC<Hash>.isValidAuthenticationCode(signature, authenticating: content, using: key)
        }
        return switch (self, algorithm) {
        case (.rsa(let key), "RS256"), (.rsa(let key), "PS256"): rsa(key, SHA256.hash(data: content))
        case (.rsa(let key), "RS384"), (.rsa(let key), "PS384"): rsa(key, SHA384.hash(data: content))
        case (.rsa(let key), "RS512"), (.rsa(let key), "PS512"): rsa(key, SHA512.hash(data: content))
        case (.p256(let key), "ES256"): key.isValidSignature(try .init(rawRepresentation: signature), for: content)
        case (.p384(let key), "ES384"): key.isValidSignature(try .init(rawRepresentation: signature), for: content)
        case (.p521(let key), "ES512"): key.isValidSignature(try .init(rawRepresentation: signature), for: content)
        case (.ed25519(let key), "EdDSA"), (.ed25519(let key), "Ed25519"): key.isValidSignature(signature, for: content)
        case (.hmac(let key), "HS256"): hmac(key, SHA256.self)
        case (.hmac(let key), "HS384"): hmac(key, SHA384.self)
        case (.hmac(let key), "HS512"): hmac(key, SHA512.self)
        default: false
        }
    }
}
