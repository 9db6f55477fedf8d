import Foundation

/// A range of IPv4 or IPv6 addresses.
public struct IPNetwork: Hashable, Sendable, CustomStringConvertible {
    struct Address: Hashable {
        private static let mappedPrefix: UInt128 = 0xFFFF

        /// An IPv4 address is mapped into IPv6, so that both its spellings are equal.
        let bits: UInt128

        init?(_ text: String) {
            var (four, six) = (UInt32.zero, UInt128.zero)
            if inet_pton(AF_INET, text, &four) == 1 {
                bits = Self.mappedPrefix << 32 | UInt128(UInt32(bigEndian: four))
            } else if inet_pton(AF_INET6, text, &six) == 1 {
                bits = UInt128(bigEndian: six)
            } else {
                return nil
            }
        }

        var isIPv4: Bool { bits >> 32 == Self.mappedPrefix }
        /// What one subscriber controls: an IPv4 address, or a whole /64.
        var subscriber: UInt128 { isIPv4 ? bits : (bits >> 64) << 64 }
    }

    public let description: String
    private let first: Address
    private let hostBits: Int

    /// - Parameter text: such as `10.0.0.0/8`, `2001:db8::/32`, or a single address.
    public init(_ text: String) throws(GatewayError) {
        let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        let width: UInt8 = text.contains(":") ? 128 : 32
        guard let first = Address(String(parts[0])), let length = parts.count == 2 ? UInt8(parts[1]) : width,
            length <= width
        else { throw .invalid("'\(text)' is not an IP address, or a network like 10.0.0.0/8") }
        (description, self.first, hostBits) = (text, first, Int(width - length))
        guard first.bits.trailingZeroBitCount >= hostBits else {
            throw .invalid("'\(text)' has bits set after its prefix; write the first address of the network")
        }
    }

    func contains(_ address: Address) -> Bool {
        address.isIPv4 == first.isIPv4 && address.bits >> hostBits == first.bits >> hostBits
    }
}
