import ApusText

/// The classification of a field name under RFC 9113, section 8.2.
enum HTTP2FieldKind: UInt8 {
    case regular
    /// One of the pseudo fields that are defined for requests and responses.
    case pseudo
    /// `te`: only with the value `trailers`.
    case te
    /// `content-length`: a decimal number, which DATA must add up to.
    case contentLength
    /// A connection-specific field of HTTP/1.1, an unknown pseudo field, or an empty, upper-case or invalid name.
    case malformed

    init(_ known: HTTP2Name, _ name: UnsafeRawBufferPointer) {
        switch known {
        case .other: self = Self.isRegular(name) ? .regular : .malformed
        case .te: self = .te
        case .contentLength: self = .contentLength
        default: self = known.isPseudo ? .pseudo : .regular
        }
    }

    private static func isRegular(_ name: UnsafeRawBufferPointer) -> Bool {
        guard !name.isEmpty else { return false }
        for byte in name where !isNameByte(byte) { return false }
        switch name.count {
        case 7: return !name.isExactly("upgrade")
        case 10: return !name.isExactly("connection") && !name.isExactly("keep-alive")
        case 16: return !name.isExactly("proxy-connection")
        case 17: return !name.isExactly("transfer-encoding")
        default: return true
        }
    }

    /// The token characters of RFC 9110, section 5.6.2, except for upper-case letters.
    @inline(__always)
    private static func isNameByte(_ byte: UInt8) -> Bool {
        if byte < 64 { return (0x03FF_6CFA_0000_0000 as UInt64) >> UInt64(byte) & 1 == 1 }
        if byte < 128 { return (0x57FF_FFFF_C000_0000 as UInt64) >> UInt64(byte &- 64) & 1 == 1 }
        return false
    }

    /// Returns whether a field value is valid (RFC 9113, section 8.2.1): no NUL, CR or LF, and no white space at either
    /// end. An overlong run of combining marks is invalid too.
    static func isValue(_ value: UnsafeRawBufferPointer) -> Bool {
        guard let first = value.first, let last = value.last else { return true }
        if isBlank(first) || isBlank(last) { return false }
        for byte in value where byte == 0 || byte == 0x0A || byte == 0x0D { return false }
        return !CombiningMarks.exceed(in: value)
    }

    private static func isBlank(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 }
}
