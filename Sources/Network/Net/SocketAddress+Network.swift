package import ApusPrimitives
package import NIOCore

extension IPAddress {
    /// The bits that identify a client: all of an IPv4 address, and the first 64 of an IPv6 address, because a
    /// subscriber can choose the others.
    package var network: UInt128 { isIPv4 ? bits : (bits >> 64) << 64 }
}

extension SocketAddress {
    /// Nil for a Unix socket.
    package var ip: IPAddress? {
        // The offsets are those of the address within `sockaddr_in` and `sockaddr_in6`.
        switch self {
        case .v4(let v4):
            let bits: UInt32 = withUnsafeBytes(of: v4.address) { $0.loadUnaligned(fromByteOffset: 4, as: UInt32.self) }
            return IPAddress(ipv4: bits.bigEndian)
        case .v6(let v6):
            let bits: UInt128 = withUnsafeBytes(of: v6.address) {
                $0.loadUnaligned(fromByteOffset: 8, as: UInt128.self)
            }
            return IPAddress(bits: bits.bigEndian)
        case .unixDomainSocket: return nil
        }
    }

    /// A hash of `IPAddress.network`, which is the same for all connections of a client; 0 for a Unix socket.
    package var networkKey: Int { ip?.network.hashValue ?? 0 }
}
