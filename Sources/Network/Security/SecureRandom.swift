import ApusPrimitives
import Foundation

/// The system's cryptographic generator, read in blocks: `SystemRandomNumberGenerator` makes a system call for every eight bytes.
///
/// All instances share one block. A word is erased when it is handed out, so the block never reveals an earlier secret.
public struct SecureRandom: RandomNumberGenerator, Sendable {
    /// 256 bytes, the maximum of one call of `getentropy`.
    static let blockWords = 32

    private static let block = Locked((words: [UInt64](repeating: 0, count: blockWords), left: 0))

    /// Creates a generator.
    public init() {}

    public func next() -> UInt64 {
        Self.block.withLock { block in
            if block.left == 0 {
                Self.fill(&block.words)
                block.left = Self.blockWords
            }
            block.left -= 1
            return exchange(&block.words[block.left], with: 0)
        }
    }

    private static func fill(_ words: inout [UInt64]) {
        #if os(Linux)
            if getentropy(&words, blockWords * MemoryLayout<UInt64>.size) == 0 { return }
        #endif
        for index in words.indices { words[index] = .random(in: 0 ... .max) }
    }
}
