import ApusPrimitives

/// A range of IPv4 or IPv6 addresses.
public struct IPNetwork: Hashable, Sendable, CustomStringConvertible {
    public let description: String
    private let block: AddressBlock

    /// Parses a network in CIDR notation, such as `10.0.0.0/8` or `2001:db8::/32`, or a single address.
    public init(_ text: String) throws(GatewayError) {
        // Reject an IPv6 zone such as `%eth0`. Matching ignores zones, so the rule would apply on every interface.
        guard !text.contains("%"), let block = AddressBlock(text) else {
            throw .invalid("'\(text)' is not an IP address, or a network like 10.0.0.0/8")
        }
        description = text
        self.block = block
        guard block.isAligned else {
            throw .invalid("'\(text)' has bits set after its prefix; write the first address of the network")
        }
    }

    func contains(_ address: IPAddress) -> Bool { block.contains(address) }
}

extension IPAddress {
    /// The address range that one customer of an ISP controls: a single IPv4 address, or a whole IPv6 /64.
    var subscriber: UInt128 { isIPv4 ? bits : (bits >> 64) << 64 }
}
