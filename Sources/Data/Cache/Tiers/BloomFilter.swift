import ApusPlacement
import Foundation

/// A set of keys in a few bits each, with false positives but no false negatives.
///
/// Sources: Bloom, CACM 1970; double hashing after Kirsch and Mitzenmacher, ESA 2006.
package struct BloomFilter: Sendable {
    private var words: [UInt64]
    private let hashes: Int

    /// - Parameters:
    ///   - capacity: for how many keys the rate holds; 1 to 1,000,000,000.
    ///   - falsePositiveRate: 1e-9 to 0.5. One in a hundred takes 1.2 bytes a key.
    package init(capacity: Int, falsePositiveRate: Double = 0.01) {
        let bitsOfRate = -log2(falsePositiveRate > 1e-9 ? min(falsePositiveRate, 0.5) : 1e-9)
        let bits = Double(min(max(capacity, 1), 1_000_000_000)) * bitsOfRate / log(2)
        words = Array(repeating: 0, count: Int(bits / 64) + 1)
        hashes = Int(bitsOfRate.rounded())
    }

    package mutating func insert(_ key: String) {
        for bit in bits(of: key) { words[bit / 64] |= 1 << UInt64(bit % 64) }
    }

    package func mayContain(_ key: String) -> Bool {
        bits(of: key).allSatisfy { words[$0 / 64] & 1 << UInt64($0 % 64) != 0 }
    }

    private func bits(of key: String) -> [Int] {
        let bytes = Array(key.utf8)
        let (first, step) = (XXHash64.hash(bytes), XXHash64.hash(bytes, seed: 1) | 1)
        return (0..<UInt64(hashes)).map {
            Int((first &+ $0 &* step).multipliedFullWidth(by: UInt64(words.count * 64)).high)
        }
    }
}
