package import ApusPrimitives
import Foundation

/// Hashes passwords in etcd's format, so that snapshots with users can be restored on either server.
///
/// Provos and Mazières, "A future-adaptable password scheme" (USENIX 1999), in the form `$2a$cost$salt+hash`. By
/// design, it takes tens of milliseconds at the default cost, so never call it on an event loop.
package enum Bcrypt {
    /// etcd's default cost. The work is two to the power of the cost.
    package static let defaultCost = 10
    package static let costs = 4...31
    private static let saltBytes = 16
    /// Further bytes of a password are ignored.
    private static let maximumPasswordBytes = 72
    private static let hashBytes = 23
    private static let alphabet = Array("./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789".utf8)
    private static let standardAlphabet: [UInt8] = alphabet.dropFirst(2) + Array("+/".utf8)

    /// Returns the hash in text form, with a new salt. A cost outside `costs` is replaced by the default.
    ///
    /// - Parameter random: an unpredictable source, such as `SystemRandomNumberGenerator`.
    package static func hash(
        _ password: String, cost: Int = defaultCost, using random: inout some RandomNumberGenerator
    ) -> Bytes {
        let salt = (0..<saltBytes).map { _ in UInt8.random(in: .min ... .max, using: &random) }
        return hash(Array(password.utf8), cost: costs.contains(cost) ? cost : defaultCost, salt: salt)
    }

    private static func hash(_ password: [UInt8], cost: Int, salt: [UInt8]) -> Bytes {
        let digits = cost < 10 ? "0\(cost)" : "\(cost)"
        return Bytes(
            Array("$2a$\(digits)$".utf8) + encode(salt)
                + encode(raw(password, cost: cost, salt: salt).prefix(hashBytes)))
    }

    /// Returns whether `password` matches `hash`; false if the hash is malformed.
    package static func verify(_ password: String, against hash: Bytes) -> Bool {
        let text = hash.array
        // "$2a$10$", 22 characters of salt, 31 of the hash.
        guard text.count == 60, text[0] == 0x24, text[1] == 0x32, text[3] == 0x24, text[6] == 0x24,
            let cost = Int(String(decoding: text[4..<6], as: UTF8.self)), costs.contains(cost),
            let salt = decode(text[7..<29], count: saltBytes), let expected = decode(text[29...], count: hashBytes)
        else { return false }
        let actual = raw(Array(password.utf8), cost: cost, salt: salt).prefix(hashBytes)
        return areEqual(expected, Array(actual))
    }

    /// Compares in constant time, so that the timing does not reveal where the bytes differ.
    static func areEqual(_ expected: [UInt8], _ actual: [UInt8]) -> Bool {
        guard expected.count == actual.count else { return false }
        // In Swift `|` and `^` have the same precedence.
        return zip(expected, actual).reduce(0 as UInt8) { $0 | ($1.0 ^ $1.1) } == 0
    }

    private static func raw(_ password: [UInt8], cost: Int, salt: [UInt8]) -> [UInt8] {
        let key =
            password.prefix(maximumPasswordBytes - 1) + (password.count < maximumPasswordBytes ? [0] : [password[71]])
        let cipher = Blowfish()
        cipher.expand(key: Array(key), salt: salt)
        for _ in 0..<(1 << cost) {
            cipher.expand(key: Array(key))
            cipher.expand(key: salt)
        }
        var words = Array("OrpheanBeholderScryDoubt".utf8).withUnsafeBytes { text in
            (0..<6).map { text.loadUnaligned(fromByteOffset: 4 * $0, as: UInt32.self).bigEndian }
        }
        for pair in stride(from: 0, to: 6, by: 2) {
            for _ in 0..<64 { (words[pair], words[pair + 1]) = cipher.encrypt(words[pair], words[pair + 1]) }
        }
        return words.flatMap { word in withUnsafeBytes(of: word.bigEndian) { Array($0) } }
    }

    /// Encodes in bcrypt's variant of Base64, which has its own alphabet and no padding.
    private static func encode(_ bytes: some Collection<UInt8>) -> [UInt8] {
        Data(bytes).base64EncodedData().compactMap { standardAlphabet.firstIndex(of: $0) }.map { alphabet[$0] }
    }

    private static func decode(_ text: ArraySlice<UInt8>, count: Int) -> [UInt8]? {
        let letters: [UInt8] = text.compactMap { alphabet.firstIndex(of: $0) }.map { standardAlphabet[$0] }
        // Zero bits complete the last group instead of padding, because some programs leave stray bits in a salt.
        let filled = Data(letters + repeatElement(standardAlphabet[0], count: -letters.count & 3))
        guard letters.count == text.count, let bytes = Data(base64Encoded: filled) else { return nil }
        return Array(bytes.prefix(count))
    }
}
