import Crypto
import Foundation

/// Compares card numbers without storing them, by HMAC-SHA256.
///
/// A plain hash could be reversed by trying all card numbers. The key is in a separate file, so that a copy of the
/// database alone reveals no card.
struct CardFingerprint: Sendable {
    /// The state after the key and the prefix. Each fingerprint continues from a copy.
    private var code: HMAC<SHA256>

    init(key: [UInt8]) {
        code = HMAC(key: SymmetricKey(data: key))
        code.update(data: Array("card:".utf8))
    }

    /// Also covers the address, so that a retry with another one is not taken for a repetition.
    func callAsFunction(_ card: CardNumber?, _ address: Address? = nil) -> [UInt8] {
        var code = code
        if let card { code.update(data: Array(card.digits.utf8)) }
        for field in address?.fields ?? [] { code.update(data: Array("\n\(field)".utf8)) }
        return code.finalize().withUnsafeBytes { Array($0) }
    }
}
