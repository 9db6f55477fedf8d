import ApusText
import Crypto
import CryptoExtras
import Foundation

struct VerificationKey: Sendable {
    /// RFC 7518, 3.3 sets the minimum; the maximum bounds the cost of one check.
    static let rsaBits = 2048...8192

    let published: JSONWebKeySet.Key
    private let material: SignatureKey

    /// Nil for a key that is weak, damaged, of an unknown type or not meant for signatures.
    init?(_ key: JSONWebKeySet.Key) {
        guard key.use ?? "sig" == "sig", key.operations?.contains("verify") ?? true,
            let material = try? Self.material(of: key)
        else { return nil }
        (published, self.material) = (key, material)
    }

    private static func material(of key: JSONWebKeySet.Key) throws -> SignatureKey? {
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

    func hasSigned(_ token: JSONWebToken) -> Bool {
        published.algorithm ?? token.header.algorithm == token.header.algorithm && material.hasSigned(token)
    }
}
