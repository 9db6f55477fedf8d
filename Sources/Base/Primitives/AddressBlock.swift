/// A range of IP addresses in CIDR notation, or a single address.
package struct AddressBlock: Hashable, Sendable {
    package let address: IPAddress
    /// The number of bits after the prefix, 0 to 128.
    package let hostBits: Int

    package init?(_ text: String) {
        let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        let width: UInt8 = text.contains(":") ? 128 : 32
        guard let address = IPAddress(droppingZone: String(parts[0])),
            let length = parts.count == 2 ? UInt8(parts[1]) : width,
            length <= width
        else { return nil }
        self.address = address
        hostBits = Int(width - length)
    }

    /// Whether no bit is set after the prefix. `contains` ignores such bits, as Istio does.
    package var isAligned: Bool { address.bits.trailingZeroBitCount >= hostBits }

    package func contains(_ other: IPAddress) -> Bool {
        other.isIPv4 == address.isIPv4 && other.bits >> hostBits == address.bits >> hostBits
    }
}
