import ApusPrimitives
import Crypto

/// Tokens whose signature was found valid.
package struct CheckedTokens<Entry: Sendable>: Sendable {
    /// When the tokens are this long together it begins anew, which costs each one more check.
    private let maxBytes: Int

    /// By digest, so that the time of a look-up tells nothing about a token.
    private let state = Locked((entries: [SHA256Digest: Entry](), bytes: 0))

    package init(maxBytes: Int) { self.maxBytes = maxBytes }

    package subscript(token: String) -> Entry? {
        let digest = SHA256.hash(data: Array(token.utf8))
        return state.withLock { $0.entries[digest] }
    }

    package func remember(_ token: String, _ entry: Entry) {
        let digest = SHA256.hash(data: Array(token.utf8))
        state.withLock { state in
            if state.bytes >= maxBytes { state = ([:], 0) }
            if state.entries.updateValue(entry, forKey: digest) == nil { state.bytes += token.utf8.count }
        }
    }
}
