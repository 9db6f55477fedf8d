import ApusPrimitives
import NIOCore

/// The network of the client on whose behalf a resolver asks (RFC 7871, 6).
struct ClientSubnet {
    static let optionCode: UInt16 = 8

    private let family: UInt16
    private let sourceBits: UInt8
    private let prefix: ByteBuffer
    /// Nil if the client wants no part of its address to be used.
    let address: IPAddress?

    /// Returns nil for a malformed option, which requires a FORMERR response (7.2.1).
    init?(_ option: ByteBuffer) {
        var prefix = option
        guard let (family, source, scope) = prefix.readMultipleIntegers(as: (UInt16, UInt8, UInt8).self), scope == 0,
            family <= 2, prefix.readableBytes == (Int(source) + 7) / 8
        else { return nil }
        // The family 0 is not in the RFC, but BIND sends it with no address.
        let width = family == 0 ? 0 : family == 1 ? 32 : 128
        guard source <= width else { return nil }
        let bits =
            prefix.readableBytesView.reduce(UInt128.zero) { $0 << 8 | UInt128($1) }
            << (width - 8 * prefix.readableBytes)
        guard bits.trailingZeroBitCount >= width - Int(source) else { return nil }
        (self.family, sourceBits, self.prefix) = (family, source, prefix)
        address = source == 0 ? nil : family == 1 ? IPAddress(ipv4: UInt32(bits)) : IPAddress(bits: bits)
    }

    var optionBytes: Int { 8 + prefix.readableBytes }

    /// - Parameter scopeBits: how many of the 128 bits of `address` the answer depends on.
    func write(scopeBits: Int, to buffer: inout ByteBuffer) {
        let scope = UInt8(clamping: scopeBits - (family == 1 ? IPAddress.mappedBits : 0))
        buffer.writeMultipleIntegers(Self.optionCode, UInt16(optionBytes - 4), family, sourceBits, scope)
        buffer.writeImmutableBuffer(prefix)
    }
}
