/// Base64 without padding (RFC 4648). Foundation writes and reads the padded form.
package struct Base64: Sendable {
    package static let standard: Base64 = Base64(lastTwo: "+/")
    package static let url: Base64 = Base64(lastTwo: "-_")

    private let alphabet: [UInt8]
    private var values: [UInt8] = [UInt8](repeating: 0xFF, count: 256)

    private init(lastTwo: String) {
        alphabet = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789\(lastTwo)".utf8)
        for (value, character) in alphabet.enumerated() { values[Int(character)] = UInt8(value) }
    }

    package func encode(_ bytes: [UInt8]) -> String { bytes.withUnsafeBufferPointer(encode) }

    package func encode(_ bytes: UnsafeBufferPointer<UInt8>) -> String {
        String(unsafeUninitializedCapacity: (bytes.count * 4 + 2) / 3) { text in
            var count = 0
            var pending: UInt32 = 0
            var bits: UInt32 = 0
            for byte in bytes {
                pending = pending << 8 | UInt32(byte)
                bits += 8
                while bits >= 6 {
                    bits -= 6
                    text[count] = alphabet[Int(pending >> bits & 63)]
                    count += 1
                }
            }
            guard bits > 0 else { return count }
            text[count] = alphabet[Int(pending << (6 - bits) & 63)]
            return count + 1
        }
    }

    /// The bytes that encode to exactly `text`; nil when there are none (padding, another alphabet, stray bits).
    package func decode(_ text: ArraySlice<UInt8>) -> [UInt8]? {
        guard text.count % 4 != 1 else { return nil }
        var bytes: [UInt8] = []
        bytes.reserveCapacity(text.count * 3 / 4)
        var pending: UInt32 = 0
        var bits: UInt32 = 0
        for character in text {
            let value = values[Int(character)]
            guard value != 0xFF else { return nil }
            pending = pending << 6 | UInt32(value)
            bits += 6
            if bits >= 8 {
                bits -= 8
                bytes.append(UInt8(truncatingIfNeeded: pending >> bits))
            }
        }
        guard pending & ((1 << bits) - 1) == 0 else { return nil }
        return bytes
    }

    /// Also accepts correct padding.
    package func decode(allowingPadding text: ArraySlice<UInt8>) -> [UInt8]? {
        var letters = text
        for _ in 0..<2 where letters.last == UInt8(ascii: "=") { letters.removeLast() }
        return letters.count == text.count || text.count % 4 == 0 ? decode(letters) : nil
    }
}
