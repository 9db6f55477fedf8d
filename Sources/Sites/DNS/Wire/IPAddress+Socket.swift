import ApusPrimitives
import CDatagrams
import Foundation

extension IPAddress {
    init(_ address: UnsafePointer<sockaddr>) {
        let raw = UnsafeRawPointer(address)
        if address.pointee.sa_family == AF_INET {
            self.init(ipv4: UInt32(bigEndian: raw.loadUnaligned(as: sockaddr_in.self).sin_addr.s_addr))
        } else {
            let address = raw.loadUnaligned(as: sockaddr_in6.self).sin6_addr
            self.init(bits: UInt128(bigEndian: withUnsafeBytes(of: address) { $0.loadUnaligned(as: UInt128.self) }))
        }
    }
}
