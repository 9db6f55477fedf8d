import ApusPrimitives
import Crypto

/// Tokens whose signature was found valid.
struct CheckedTokens: Sendable {
    typealias Entry = (header: JSONWebToken.Header, key: JSONWebKeySet.Key, claims: JWTClaims)

    /// When the tokens are this long together it begins anew, which costs each one more check.
    static let maxBytes = 8 << 20

    /// By digest, so that the time of a look-up tells nothing about a token.
    private let state = Locked((entries: [SHA256Digest: Entry](), bytes: 0))

    subscript(token: String) -> Entry? {
        let digest = SHA256.hash(data: Array(token.utf8))
        return state.withLock { $0.entries[digest] }
    }

    func remember(_ token: String, _ entry: Entry) {
        let digest = SHA256.hash(data: Array(token.utf8))
        state.withLock { state in
            if state.bytes >= Self.maxBytes { state = ([:], 0) }
            if state.entries.updateValue(entry, forKey: digest) == nil { state.bytes += token.utf8.count }
        }
    }
}
