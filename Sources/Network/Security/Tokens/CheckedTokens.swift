import ApusPrimitives

/// A cache of the results for signed tokens that have been verified.
package struct CheckedTokens<Entry: Sendable>: Sendable {
    /// The total token length at which the cache is cleared. Each token then needs one more verification.
    private let maxBytes: Int

    /// Keyed by a seeded hash of the end of each token. That is its signature, so it differs between tokens, and the timing
    /// of a lookup reveals only whether all of it was guessed.
    private let state = Locked((entries: [Int: (token: String, entry: Entry)](), bytes: 0))

    package init(maxBytes: Int) { self.maxBytes = maxBytes }

    package subscript(token: String) -> Entry? {
        let key: Int = Self.key(of: token)
        guard let known = state.withLock({ $0.entries[key] }), Self.isEqual(known.token, token) else { return nil }
        return known.entry
    }

    package func remember(_ token: String, _ entry: Entry) {
        let key: Int = Self.key(of: token)
        state.withLock { state in
            if state.bytes >= maxBytes { state = ([:], 0) }
            let replaced: Int = state.entries.updateValue((token, entry), forKey: key)?.token.utf8.count ?? 0
            state.bytes += token.utf8.count - replaced
        }
    }

    private static func key(of token: String) -> Int {
        var token: String = token
        var hasher: Hasher = Hasher()
        token.withUTF8 {
            hasher.combine(bytes: UnsafeRawBufferPointer(rebasing: UnsafeRawBufferPointer($0).suffix(32)))
        }
        return hasher.finalize()
    }

    /// Compares in constant time for given lengths.
    private static func isEqual(_ left: String, _ right: String) -> Bool {
        var left: String = left
        var right: String = right
        return left.withUTF8 { left in
            right.withUTF8 { right in
                guard left.count == right.count else { return false }
                var difference: UInt8 = 0
                for index in left.indices { difference |= left[index] ^ right[index] }
                return difference == 0
            }
        }
    }
}
