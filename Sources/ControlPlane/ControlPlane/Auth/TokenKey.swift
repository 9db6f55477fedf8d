import ApusSecurity
import Crypto
import CryptoExtras
import Foundation
import NIOSSL

struct TokenKey: Sendable {
    struct KeyError: Error, CustomStringConvertible {
        let description: String

        static let missing = KeyError(description: "a key is missing")
        static let mismatch = KeyError(description: "the public and the private key don't match")
    }

    typealias Sign = @Sendable (Data) throws -> Data

    /// The function that signs the given bytes; nil if only a public key was configured.
    let sign: Sign?
    let verifying: SignatureKey

    /// - Throws: `KeyError`, or the library's error for an invalid key.
    init(_ method: SignedTokens.Method, privateKey: Data?, publicKey: Data?) throws {
        let keys: Keys = (
            private: privateKey.map { String(decoding: $0, as: UTF8.self) },
            public: publicKey.map { String(decoding: $0, as: UTF8.self) }
        )
        self =
            switch method {
            case .rs256: try .rsa(SHA256.self, .insecurePKCS1v1_5, keys)
            case .rs384: try .rsa(SHA384.self, .insecurePKCS1v1_5, keys)
            case .rs512: try .rsa(SHA512.self, .insecurePKCS1v1_5, keys)
            case .ps256: try .rsa(SHA256.self, .PSS, keys)
            case .ps384: try .rsa(SHA384.self, .PSS, keys)
            case .ps512: try .rsa(SHA512.self, .PSS, keys)
            case .es256: try .p256(keys)
            case .es384: try .p384(keys)
            case .es512: try .p521(keys)
            case .hs256: try .hmac(SHA256.self, privateKey)
            case .hs384: try .hmac(SHA384.self, privateKey)
            case .hs512: try .hmac(SHA512.self, privateKey)
            case .edDSA: try .ed25519(keys)
            }
    }

    private init(sign: Sign?, verifying: SignatureKey) {
        self.sign = sign
        self.verifying = verifying
    }
}

extension TokenKey {
    private typealias Keys = (private: String?, public: String?)

    /// Loads the key pair, deriving a missing public key. If both keys are given, they must belong together.
    private static func halves<Private, Public>(
        _ keys: Keys, _ readPrivate: (String) throws -> Private, _ readPublic: ([UInt8]) throws -> Public,
        _ publicHalf: (Private) -> Public, _ bytes: (Public) -> Data
    ) throws -> (Private?, Public) {
        let own = try keys.private.map { try readPrivate(privateBlock($0)) }
        let known = try keys.public.map { try readPublic(publicBytes($0)) }
        guard let derived = own.map(publicHalf) ?? known else { throw KeyError.missing }
        if let known, bytes(known) != bytes(derived) { throw KeyError.mismatch }
        return (own, derived)
    }

    /// Returns the lines of the first PEM block whose label ends in `kind`. Other text in the file is skipped.
    private static func block(_ kind: String, in text: String) -> ArraySlice<String>? {
        let lines = text.split(whereSeparator: \.isNewline).map { $0.trimmingCharacters(in: .whitespaces) }
        guard let begin = lines.firstIndex(where: { $0.hasPrefix("-----BEGIN ") && $0.hasSuffix("\(kind)-----") }),
            let end = lines[begin...].firstIndex(where: { $0.hasPrefix("-----END ") })
        else { return nil }
        return lines[begin...end]
    }

    private static func privateBlock(_ text: String) throws -> String {
        guard let block = block("PRIVATE KEY", in: text) else {
            throw KeyError(description: "the file has no private key")
        }
        return block.joined(separator: "\n")
    }

    /// Returns the DER of a bare public key, or of the key in a certificate.
    private static func publicBytes(_ text: String) throws -> [UInt8] {
        if let block = block("CERTIFICATE", in: text) {
            let certificate = try NIOSSLCertificate(bytes: Array(block.joined(separator: "\n").utf8), format: .pem)
            return try certificate.extractPublicKey().toSPKIBytes()
        }
        guard let block = block("PUBLIC KEY", in: text),
            let bytes = Data(base64Encoded: block.dropFirst().dropLast().joined())
        else { throw KeyError(description: "the file has no public key") }
        return Array(bytes)
    }

    private static func rsa<Hash: HashFunction>(
        _: Hash.Type, _ padding: _RSA.Signing.Padding, _ keys: Keys
    ) throws -> TokenKey {
        // The "unsafe" initializers allow RSA keys shorter than 2,048 bits, which etcd accepts too.
        let (own, known) = try halves(
            keys, { try _RSA.Signing.PrivateKey(unsafePEMRepresentation: $0) },
            { try _RSA.Signing.PublicKey(unsafeDERRepresentation: $0) }, \.publicKey, \.derRepresentation)
        return TokenKey(
            sign: own.map { key -> Sign in
                { try key.signature(for: Hash.hash(data: $0), padding: padding).rawRepresentation }
            },
            verifying: .rsa(known))
    }

    private static func p256(_ keys: Keys) throws -> TokenKey {
        let (own, known) = try halves(
            keys, { try P256.Signing.PrivateKey(pemRepresentation: $0) },
            { try P256.Signing.PublicKey(derRepresentation: $0) }, \.publicKey, \.rawRepresentation)
        return TokenKey(
            sign: own.map { key -> Sign in { try key.signature(for: $0).rawRepresentation } },
            verifying: .p256(known))
    }

    private static func p384(_ keys: Keys) throws -> TokenKey {
        let (own, known) = try halves(
            keys, { try P384.Signing.PrivateKey(pemRepresentation: $0) },
            { try P384.Signing.PublicKey(derRepresentation: $0) }, \.publicKey, \.rawRepresentation)
        return TokenKey(
            sign: own.map { key -> Sign in { try key.signature(for: $0).rawRepresentation } },
            verifying: .p384(known))
    }

    private static func p521(_ keys: Keys) throws -> TokenKey {
        let (own, known) = try halves(
            keys, { try P521.Signing.PrivateKey(pemRepresentation: $0) },
            { try P521.Signing.PublicKey(derRepresentation: $0) }, \.publicKey, \.rawRepresentation)
        return TokenKey(
            sign: own.map { key -> Sign in { try key.signature(for: $0).rawRepresentation } },
            verifying: .p521(known))
    }

    private static func ed25519(_ keys: Keys) throws -> TokenKey {
        let (own, known) = try halves(
            keys, { try Curve25519.Signing.PrivateKey(pemRepresentation: $0) },
            { try Curve25519.Signing.PublicKey(derRepresentation: $0) }, \.publicKey, \.rawRepresentation)
        return TokenKey(
            sign: own.map { key -> Sign in { try key.signature(for: $0) } },
            verifying: .ed25519(known))
    }

    private static func hmac<Hash: HashFunction>(_: Hash.Type, _ secret: Data?) throws -> TokenKey {
        guard let secret, !secret.isEmpty else { throw KeyError.missing }
        let key = SymmetricKey(data: secret)
        return TokenKey(
            sign: { Data(HMAC<Hash>.authenticationCode(for: $0, using: key)) },
            verifying: .hmac(key))
    }
}
