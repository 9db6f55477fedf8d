import ApusText
import Crypto
import CryptoExtras
import Foundation

struct VerificationKey: Sendable {
    private enum Material {
        case rsa(_RSA.Signing.PublicKey)
        case p256(P256.Signing.PublicKey)
        case p384(P384.Signing.PublicKey)
        case p521(P521.Signing.PublicKey)
        case ed25519(Curve25519.Signing.PublicKey)
    }

    /// RFC 7518, 3.3 sets the minimum; the maximum bounds the cost of one check.
    static let rsaBits = 2048...8192

    let published: JSONWebKeySet.Key
    private let material: Material

    /// Nil for a key that is weak, damaged, of an unknown type or not meant for signatures.
    init?(_ key: JSONWebKeySet.Key) {
        guard key.use ?? "sig" == "sig", key.operations?.contains("verify") ?? true,
            let material = try? Self.material(of: key)
        else { return nil }
        (published, self.material) = (key, material)
    }

    private static func material(of key: JSONWebKeySet.Key) throws -> Material? {
        // Some issuers pad their numbers, which the standard forbids.
        func bytes(_ text: String?) -> [UInt8] {
            text.flatMap { Base64URL.decode($0.utf8.prefix { $0 != UInt8(ascii: "=") }) } ?? []
        }
        let point = bytes(key.x) + bytes(key.y)
        switch (key.keyType, key.curve, point.count) {
        case ("EC", "P-256", 64): return .p256(try .init(rawRepresentation: point))
        case ("EC", "P-384", 96): return .p384(try .init(rawRepresentation: point))
        case ("EC", "P-521", 132): return .p521(try .init(rawRepresentation: point))
        case ("OKP", "Ed25519", 32): return .ed25519(try .init(rawRepresentation: point))
        case ("RSA", _, _):
            let (modulus, exponent) = (Array(bytes(key.modulus).drop { $0 == 0 }), bytes(key.exponent))
            guard rsaBits.contains(modulus.count * 8), !exponent.isEmpty else { return nil }
            return .rsa(try .init(n: modulus, e: exponent))
        default: return nil
        }
    }

    /// The key decides which algorithms are possible; the token only picks among them.
    func verifies(_ token: JSONWebToken, by algorithm: SignatureAlgorithm) -> Bool {
        guard published.algorithm ?? algorithm.rawValue == algorithm.rawValue else { return false }
        return (try? isValid(token.signature, for: token.content, by: algorithm)) ?? false
    }

    private func isValid(_ signature: [UInt8], for content: [UInt8], by algorithm: SignatureAlgorithm) throws -> Bool {
        func rsa(_ key: _RSA.Signing.PublicKey, _ digest: some Digest) -> Bool {
            let padding: _RSA.Signing.Padding = algorithm.rawValue.hasPrefix("PS") ? .PSS : .insecurePKCS1v1_5
            return key.isValidSignature(.init(rawRepresentation: signature), for: digest, padding: padding)
        }
        return switch (material, algorithm) {
        case (.rsa(let key), .rs256), (.rsa(let key), .ps256): rsa(key, SHA256.hash(data: content))
        case (.rsa(let key), .rs384), (.rsa(let key), .ps384): rsa(key, SHA384.hash(data: content))
        case (.rsa(let key), .rs512), (.rsa(let key), .ps512): rsa(key, SHA512.hash(data: content))
        case (.p256(let key), .es256): key.isValidSignature(try .init(rawRepresentation: signature), for: content)
        case (.p384(let key), .es384): key.isValidSignature(try .init(rawRepresentation: signature), for: content)
        case (.p521(let key), .es512): key.isValidSignature(try .init(rawRepresentation: signature), for: content)
        case (.ed25519(let key), .edDSA), (.ed25519(let key), .ed25519): key.isValidSignature(signature, for: content)
        default: false
        }
    }
}
