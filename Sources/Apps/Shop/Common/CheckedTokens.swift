import ApusPrimitives
import Crypto

/// Access tokens whose signature was found valid.
struct CheckedTokens: Sendable {
    typealias Entry = (keyID: String, claims: AccessToken.Claims)

    /// At so many it begins anew, which costs each token one more check.
    static let maxCount = 10_000

    /// By digest, so that the time of a look-up tells nothing about a token.
    private let entries = Locked<[SHA256Digest: Entry]>([:])

    subscript(token: String) -> Entry? {
        let digest = SHA256.hash(data: Array(token.utf8))
        return entries.withLock { $0[digest] }
    }

    func remember(_ token: String, _ entry: Entry) {
        let digest = SHA256.hash(data: Array(token.utf8))
        entries.withLock { entries in
            if entries.count >= Self.maxCount { entries.removeAll() }
            entries[digest] = entry
        }
    }
}
