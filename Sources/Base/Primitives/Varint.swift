/// The variable-width integers of Protocol Buffers: seven bits in each byte, lowest first, in 1 to 10 bytes.
@usableFromInline
package enum Varint {
    @inlinable @inline(__always)
    package static func write(_ value: UInt64, _ append: (UInt8) -> Void) {
        var rest = value
        while rest >= 0x80 {
            append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        append(UInt8(truncatingIfNeeded: rest))
    }

    /// Reads at `position` and advances it. Returns nil for a number that is truncated or has more than 10 bytes.
    @inlinable @inline(__always)
    package static func read(_ bytes: UnsafeRawBufferPointer, at position: inout Int) -> UInt64? {
        var value: UInt64 = 0
        var shift: UInt64 = 0
        while position < bytes.count, shift < 70 {
            let byte = bytes[position]
            position += 1
            value |= UInt64(byte & 0x7F) << shift
            if byte < 0x80 { return value }
            shift += 7
        }
        return nil
    }
}
