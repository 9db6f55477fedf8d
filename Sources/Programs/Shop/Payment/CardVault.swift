import ApusSecurity
import ApusText
import Crypto
import Foundation

/// Encrypts card numbers, and computes fingerprints that compare cards without revealing them.
///
/// The key stays outside the database, so that a copy of payment.db holds no card number.
struct CardVault: Sendable {
    private static let nonceBytes = 12

    private let sealing: SymmetricKey
    /// Already keyed; each fingerprint continues a copy.
    private let fingerprinting: HMAC<SHA256>

    init(key: SymmetricKey) {
        sealing = HKDF<SHA256>.deriveKey(inputKeyMaterial: key, info: Array("card-sealing".utf8), outputByteCount: 32)
        fingerprinting = HMAC(
            key: HKDF<SHA256>.deriveKey(
                inputKeyMaterial: key, info: Array("card-fingerprint".utf8), outputByteCount: 32))
    }

    /// Encrypts with AES-256-GCM. The token is authenticated too, so that ciphertexts cannot be swapped between rows.
    func seal(_ number: CardNumber, for tokenDigest: String) throws -> [UInt8] {
        let box = try AES.GCM.seal(
            Array(number.digits.utf8), using: sealing, nonce: AES.GCM.Nonce(data: Secrets.randomBytes(Self.nonceBytes)),
            authenticating: Array(tokenDigest.utf8))
        guard let combined = box.combined else { throw CryptoKitError.incorrectParameterSize }
        return combined.withUnsafeBytes { Array($0) }
    }

    /// - Throws: `CryptoKitError` when the bytes were sealed with another key or for another token.
    func open(_ sealed: [UInt8], for tokenDigest: String) throws -> CardNumber? {
        let digits = try AES.GCM.open(
            AES.GCM.SealedBox(combined: sealed), using: sealing, authenticating: Array(tokenDigest.utf8))
        return CardNumber(String(decoding: digits, as: UTF8.self))
    }

    /// Returns a value that is equal for equal cards, and reveals nothing without the key.
    func fingerprint(_ number: CardNumber) -> String {
        var code = fingerprinting
        code.update(data: Array(number.digits.utf8))
        return code.finalize().withUnsafeBytes { Base64URL.encode($0.prefix(16)) }
    }
}
