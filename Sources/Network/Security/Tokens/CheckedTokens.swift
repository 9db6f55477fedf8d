import ApusPrimitives
import Crypto

package struct CheckedTokens<Entry: Sendable>: Sendable {
    /// The total token length at which the cache is cleared. Each token then needs one more verification.
    private let maxBytes: Int

    /// Keyed by digest, so that the timing of a lookup reveals nothing about a token.
    private let state = Locked((entries: [SIMD4<UInt64>: Entry](), bytes: 0))

    package init(maxBytes: Int) { self.maxBytes = maxBytes }

    package subscript(token: String) -> Entry? {
        let digest = Self.digest(token)
        return state.withLock { $0.entries[digest] }
    }

    package func remember(_ token: String, _ entry: Entry) {
        let digest = Self.digest(token)
        state.withLock { state in
            if state.bytes >= maxBytes { state = ([:], 0) }
            if state.entries.updateValue(entry, forKey: digest) == nil { state.bytes += token.utf8.count }
        }
    }

    /// Returns the digest as four integers, which are compared and hashed much faster than a `SHA256Digest`.
    private static func digest(_ token: String) -> SIMD4<UInt64> {
        Secrets.sha256(token).withUnsafeBytes { $0.loadUnaligned(as: SIMD4<UInt64>.self) }
    }
}
