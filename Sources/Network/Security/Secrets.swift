import ApusText
import Crypto

/// Random secrets, and the one-way form in which they are stored.
public enum Secrets {
    /// `count` bytes from the system's generator.
    public static func randomBytes(_ count: Int) -> [UInt8] {
        let random = SecureRandom()
        return [UInt8](unsafeUninitializedCapacity: count) { bytes, initialized in
            var word: UInt64 = 0
            for index in 0..<count {
                word = index % 8 == 0 ? random.next() : word >> 8
                bytes[index] = UInt8(truncatingIfNeeded: word)
            }
            initialized = count
        }
    }

    /// A bearer secret of 256 bits, as text for a URL or a header.
    public static func newToken() -> String {
        Base64URL.encode(randomBytes(32))
    }

    /// The SHA-256 of `secret`. Enough for a random secret of 256 bits; passwords need `PasswordHasher`.
    public static func digest(_ secret: String) -> String {
        sha256(secret).withUnsafeBytes { Base64URL.encode($0) }
    }

    static func sha256(_ text: String) -> SHA256Digest {
        var (text, hash) = (text, SHA256())
        text.withUTF8 { hash.update(bufferPointer: UnsafeRawBufferPointer($0)) }
        return hash.finalize()
    }

    /// Compares in constant time for given lengths.
    public static func equal(_ left: [UInt8], _ right: [UInt8]) -> Bool {
        guard left.count == right.count else { return false }
        var difference: UInt8 = 0
        for (a, b) in zip(left, right) { difference |= a ^ b }
        return difference == 0
    }
}
