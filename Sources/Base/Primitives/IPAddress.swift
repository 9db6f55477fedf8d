/// An IPv4 or IPv6 address. An IPv4 address is mapped into IPv6, so that both its spellings are equal.
package struct IPAddress: Hashable, Sendable, CustomStringConvertible {
    /// The number of bits before an IPv4 address.
    package static let mappedBits: Int = 96
    package static let unspecified: IPAddress = IPAddress(bits: 0)

    package let bits: UInt128

    package init(bits: UInt128) { self.bits = bits }

    package init(ipv4: UInt32) { bits = 0xFFFF << 32 | UInt128(ipv4) }

    /// Accepts what `inet_pton` accepts.
    package init?(_ text: String) {
        var text = text
        let bits: UInt128? = text.withUTF8 { bytes in
            Self.four(bytes[...]).map { 0xFFFF << 32 | $0 } ?? Self.six(bytes[...])
        }
        guard let bits else { return nil }
        self.bits = bits
    }

    /// Also accepts an IPv6 address with a zone, such as `fe80::1%eth0`.
    package init?(droppingZone text: String) {
        let address = text.utf8.prefix { $0 != UInt8(ascii: "%") }
        self.init(address.contains(UInt8(ascii: ":")) ? String(Substring(address)) : text)
    }

    /// Returns 4 or 16 bytes in network order, as `text` spells the address.
    package static func bytes(of text: String) -> [UInt8]? {
        IPAddress(text).map { withUnsafeBytes(of: $0.bits.bigEndian) { Array($0.suffix(text.contains(":") ? 16 : 4)) } }
    }

    package var isIPv4: Bool { bits >> 32 == 0xFFFF }

    /// The canonical text (RFC 5952).
    package var description: String {
        if isIPv4 { return [24, 16, 8, 0].map { (shift: Int) in String(bits >> shift & 0xFF) }.joined(separator: ".") }
        let groups: [String] = stride(from: 112, through: 0, by: -16).map { (shift: Int) in
            String(bits >> shift & 0xFFFF, radix: 16)
        }
        let runs: [ArraySlice<String>] = groups.split { $0 != "0" }
        guard let zeros = runs.max(by: { $0.count < $1.count }), zeros.count > 1 else {
            return groups.joined(separator: ":")
        }
        return groups[..<zeros.startIndex].joined(separator: ":") + "::"
            + groups[zeros.endIndex...].joined(separator: ":")
    }

    private typealias Text = Slice<UnsafeBufferPointer<UInt8>>

    private static func four(_ text: Text) -> UInt128? {
        var (result, part, digits, dots) = (UInt32.zero, UInt32.zero, 0, 0)
        for byte in text {
            if byte == UInt8(ascii: "."), digits > 0, dots < 3 {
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
