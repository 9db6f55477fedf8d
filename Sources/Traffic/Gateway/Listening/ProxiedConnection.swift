import ApusHTTP
import ApusPrimitives

/// What a PROXY protocol header says about the client's connection, apart from the client's IP address.
struct ProxiedConnection: Equatable {
    /// The type of the version 2 extension `PP2_TYPE_SSL`. Bit 0 of its first byte is set if the client used TLS.
    private static let tlsExtension: UInt8 = 0x20

    let sourcePort: UInt16
    let destinationPort: UInt16
    /// Whether the client used TLS to the load balancer. Only version 2 of the PROXY protocol reports this.
    private(set) var isTLS: Bool = false

    /// - Parameter header: the bytes of a complete PROXY protocol header that includes the client's address.
    init(_ header: [UInt8]) {
        guard header.first == ASCII.carriageReturn else {
            let words = header.dropLast(2).split(separator: ASCII.space)
            sourcePort = UInt16(String(decoding: words[4], as: UTF8.self)) ?? 0
            destinationPort = UInt16(String(decoding: words[5], as: UTF8.self)) ?? 0
            return
        }
        func number(at index: Int) -> UInt16 { UInt16(header[index]) << 8 | UInt16(header[index + 1]) }
        let ports = header[13] >> 4 == 1 ? 24 : 48
        sourcePort = number(at: ports)
        destinationPort = number(at: ports + 2)
        var index = ports + 4
        while index + 3 < header.count {
            let length = Int(number(at: index + 1))
            if header[index] == Self.tlsExtension, length > 0 { isTLS = header[index + 3] & 1 == 1 }
            index += 3 + length
        }
    }
}

extension GatewayListener {
    func acceptsProxyHeader(from address: String) -> Bool {
        guard !proxyProtocolSources.isEmpty else { return true }
        guard let address = IPAddress(address) else { return false }
        return proxyProtocolSources.contains { $0.contains(address) }
    }
}
