import Crypto
import Foundation

/// Tells whether two card numbers are the same without keeping either: HMAC-SHA256 under a key of its own file.
///
/// A plain hash would not do, as there are few enough card numbers to try them all. The key stays out of the database,
/// so that a copy of the database alone gives no card away.
struct CardFingerprint: Sendable {
    /// Already keyed, and past the prefix; each fingerprint continues a copy.
    private var code: HMAC<SHA256>

    init(key: [UInt8]) {
        code = HMAC(key: SymmetricKey(data: key))
        code.update(data: Array("card:".utf8))
    }

    func callAsFunction(_ card: CardNumber) -> [UInt8] {
        var code = code
        code.update(data: Array(card.digits.utf8))
        return code.finalize().withUnsafeBytes { Array($0) }
    }
}
