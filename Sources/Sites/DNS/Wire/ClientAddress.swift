import Foundation
import NIOCore

/// An IP address. One of IPv4 is mapped into IPv6, so that both its spellings are equal.
package struct ClientAddress: Hashable, Sendable, CustomStringConvertible {
    /// The bits before an IPv4 address.
    static let mappedBits = 96
    package static let unspecified = ClientAddress(bits: 0)

    let bits: UInt128

    init(bits: UInt128) { self.bits = bits }
    init(ipv4: UInt32) { bits = 0xFFFF << 32 | UInt128(ipv4) }

    package init?(_ text: String) {
        guard let bytes = Self.bytes(of: text) else { return nil }
        let number = bytes.reduce(UInt128.zero) { $0 << 8 | UInt128($1) }
        self = bytes.count == 4 ? Self(ipv4: UInt32(number)) : Self(bits: number)
    }

    init(_ address: UnsafePointer<sockaddr>) {
        let raw = UnsafeRawPointer(address)
        if address.pointee.sa_family == AF_INET {
            self.init(ipv4: UInt32(bigEndian: raw.loadUnaligned(as: sockaddr_in.self).sin_addr.s_addr))
        } else {
            let address = raw.loadUnaligned(as: sockaddr_in6.self).sin6_addr
            self.init(bits: UInt128(bigEndian: withUnsafeBytes(of: address) { $0.loadUnaligned(as: UInt128.self) }))
        }
    }

    /// 4 or 16, as `text` spells it.
    package static func bytes(of text: String) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: 16)
        guard !text.utf8.contains(0) else { return nil }
        if inet_pton(AF_INET, text, &bytes) == 1 { return Array(bytes.prefix(4)) }
        return inet_pton(AF_INET6, text, &bytes) == 1 ? bytes : nil
    }

    var isIPv4: Bool { bits >> 32 == 0xFFFF }

    package var description: String {
        let bytes = ByteBuffer(bytes: bits.networkBytes.suffix(isIPv4 ? 4 : 16))
        return (try? SocketAddress(packedIPAddress: bytes, port: 0))?.ipAddress ?? ""
    }
}
