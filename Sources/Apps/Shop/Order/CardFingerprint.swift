import Crypto
import Foundation

/// Tells whether two card numbers are the same without keeping either: HMAC-SHA256 under a key of its own file.
///
/// A plain hash would not do, as there are few enough card numbers to try them all. The key stays out of the database,
/// so that a copy of the database alone gives no card away.
struct CardFingerprint: Sendable {
    private let key: SymmetricKey

    init(key: [UInt8]) {
        self.key = SymmetricKey(data: key)
    }

    func callAsFunction(_ card: CardNumber) -> [UInt8] {
        Array(HMAC<SHA256>.authenticationCode(for: Array("card:\(card.digits)".utf8), using: key))
    }
}
