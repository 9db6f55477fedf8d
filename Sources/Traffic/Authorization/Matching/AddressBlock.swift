/// A range of IP addresses in CIDR notation, or a single address.
package struct AddressBlock: Hashable, Sendable {
    private static let mappedPrefix: UInt128 = 0xFFFF

    /// An IPv4 address is mapped into IPv6, so that both its spellings are equal.
    private let address: UInt128
    private let hostBits: Int

    /// Bits after the prefix are ignored, as in Istio.
    init?(_ text: String) {
        let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        let width: UInt8 = text.contains(":") ? 128 : 32
        guard let address = Self.address(String(parts[0])), let length = parts.count == 2 ? UInt8(parts[1]) : width,
            length <= width
        else { return nil }
        (self.address, hostBits) = (address, Int(width - length))
    }

    func contains(_ other: UInt128) -> Bool {
        (other >> 32 == Self.mappedPrefix) == (address >> 32 == Self.mappedPrefix)
            && other >> hostBits == address >> hostBits
    }

    /// The zone of an IPv6 address is dropped.
    static func address(_ text: String) -> UInt128? {
        var text = text
        return text.withUTF8 { bytes in
            guard bytes.contains(UInt8(ascii: ":")) else { return four(bytes[...]).map { mappedPrefix << 32 | $0 } }
            return six(bytes.prefix { $0 != .percent })
        }
    }

    private typealias Text = Slice<UnsafeBufferPointer<UInt8>>

    private static func four(_ text: Text) -> UInt128? {
        var (result, part, digits, dots) = (UInt32.zero, UInt32.zero, 0, 0)
        for byte in text {
            if byte == .dot, digits > 0, dots < 3 {
                (result, part, digits, dots) = (result << 8 | part, 0, 0, dots + 1)
                continue
            }
            // A leading zero means octal to some programs and nothing to others.
            guard byte &- 0x30 < 10, digits == 0 || part > 0 else { return nil }
            (part, digits) = (part * 10 + UInt32(byte - 0x30), digits + 1)
            guard part < 256 else { return nil }
        }
        return dots == 3 && digits > 0 ? UInt128(result << 8 | part) : nil
    }

    private static func six(_ text: Text) -> UInt128? {
        let colon = UInt8(ascii: ":")
        guard let gap = text.indices.dropLast().first(where: { text[$0] == colon && text[$0 + 1] == colon }) else {
            return groups(text, mayEndInFour: true).flatMap { $0.bits == 128 ? $0.value : nil }
        }
        guard let head = groups(text[..<gap], mayEndInFour: false),
            let tail = groups(text[(gap + 2)...], mayEndInFour: true), head.bits + tail.bits < 128
        else { return nil }
        return head.value << (128 - head.bits) | tail.value
    }

    private static func groups(_ text: Text, mayEndInFour: Bool) -> (value: UInt128, bits: Int)? {
        var (value, bits) = (UInt128.zero, 0)
        if text.isEmpty { return (value, bits) }
        for group in text.split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false) {
            if mayEndInFour, group.endIndex == text.endIndex, let four = four(group) {
                return (value << 32 | four, bits + 32)
            }
            guard (1...4).contains(group.count) else { return nil }
            var number = UInt128.zero
            for byte in group {
                guard let digit = byte.hexDigit else { return nil }
                number = number << 4 | UInt128(digit)
            }
            (value, bits) = (value << 16 | number, bits + 16)
        }
        return (value, bits)
    }
}
