import ApusPrimitives
import Crypto
import Foundation

/// Encrypts the messages of one legacy (pre-TLS) connection between sites, with one key for each direction.
///
/// Both keys are derived from the shared `SiteKey` and an X25519 exchange of ephemeral keys. So a recorded connection
/// cannot be replayed, nor decrypted with a `SiteKey` that is stolen later. Each call has a number, which is the nonce
/// of both its request and its response. This ties the response to the request.
struct LinkCipher: Sendable {
    struct Handshake {
        private static let version: UInt8 = 1
        private static let keyBytes = 32

        private let secret = Curve25519.KeyAgreement.PrivateKey()
        private let key: SiteKey

        init(_ key: SiteKey) { self.key = key }

        /// The handshake message: the version, the public key, and an HMAC that proves possession of the shared key.
        var greeting: [UInt8] {
            let text = [Self.version] + secret.publicKey.rawRepresentation
            return text + HMAC<SHA256>.authenticationCode(for: text, using: key.secret)
        }

        /// Derives the cipher from the peer's greeting. Returns nil if the peer uses another `SiteKey` or version.
        func finish(_ other: [UInt8], asCaller: Bool) -> LinkCipher? {
            let (text, proof) = (other.prefix(1 + Self.keyBytes), Array(other.dropFirst(1 + Self.keyBytes)))
            guard text.first == Self.version,
                HMAC<SHA256>.isValidAuthenticationCode(proof, authenticating: text, using: key.secret),
                let shared = try? secret.sharedSecretFromKeyAgreement(with: .init(rawRepresentation: Array(text[1...])))
            else { return nil }
            func derive(_ from: [UInt8], _ to: [UInt8]) -> SymmetricKey {
                shared.hkdfDerivedSymmetricKey(
                    using: SHA256.self, salt: key.secret.withUnsafeBytes { Data($0) },
                    sharedInfo: Array("apus site link".utf8) + from + to, outputByteCount: Self.keyBytes)
            }
            let mine = greeting
            return LinkCipher(
                sending: derive([asCaller ? 1 : 0] + mine, other), receiving: derive([asCaller ? 0 : 1] + other, mine))
        }
    }

    static let greetingBytes = 65
    private static let tagBytes = 16

    let sending: SymmetricKey
    let receiving: SymmetricKey

    /// Encrypts a message. `number` is the nonce, and must never be used twice with the same key.
    func seal(_ message: [UInt8], number: UInt64) throws -> [UInt8] {
        let box = try ChaChaPoly.seal(message, using: sending, nonce: Self.nonce(number))
        return box.combined.withUnsafeBytes { Array($0.dropFirst(12)) }
    }

    /// Decrypts a message. `number` must be the nonce that it was encrypted with. Returns nil if decryption fails.
    func open(_ sealed: ArraySlice<UInt8>, number: UInt64) -> [UInt8]? {
        guard
            let box = try? ChaChaPoly.SealedBox(
                nonce: Self.nonce(number), ciphertext: sealed.dropLast(Self.tagBytes), tag: sealed.suffix(Self.tagBytes)
            )
        else { return nil }
        return (try? ChaChaPoly.open(box, using: receiving))?.withUnsafeBytes { Array($0) }
    }

    private static func nonce(_ number: UInt64) throws -> ChaChaPoly.Nonce {
        var writer = ByteWriter()
        writer.write(UInt32(0))
        writer.write(number)
        return try ChaChaPoly.Nonce(data: writer.bytes)
    }
}

/// Detects replayed calls by their numbers. It remembers a window of numbers, since calls can arrive out of order.
struct ReplayWindow {
    /// The number of slots in the window. It is well above the number of calls that a connection allows in flight.
    static let size: UInt64 = 8192

    /// The highest call number seen in each slot. A number's slot is `number % size`.
    private var highest: [UInt64: UInt64] = [:]

    /// Records the number, and returns whether it is new. 0 is reserved for the handshake.
    mutating func admit(_ number: UInt64) -> Bool {
        guard number > highest[number % Self.size, default: 0] else { return false }
        highest[number % Self.size] = number
        return true
    }
}
