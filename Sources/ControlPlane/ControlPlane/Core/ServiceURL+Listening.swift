import ApusPrimitives
import Foundation
import NIOCore

extension ServiceURL {
    /// Returns the address to bind, following etcd. For `localhost`, that is always `127.0.0.1`.
    ///
    /// `0.0.0.0` becomes `::` where the system supports that, so that both IPv4 and IPv6 clients can connect. But `::`
    /// would conflict with a URL in `others` that binds an IPv6 address on the same port. In that case `0.0.0.0` is
    /// kept.
    func listeningHost(beside others: [ServiceURL] = []) -> String {
        switch host.lowercased() {
        case "localhost": "127.0.0.1"
        case "", "0.0.0.0": others.contains { $0.port == port && $0.host.contains(":") } ? "0.0.0.0" : Self.everyAddress
        default: host
        }
    }

    func listeningAuthority(beside others: [ServiceURL] = []) -> String {
        if isUnix { return authority }
        let host = listeningHost(beside: others)
        return HostPort(host: host, port: port).description
    }

    /// The wildcard address: `::` if the system has dual-stack sockets, and otherwise `0.0.0.0`.
    private static let everyAddress: String = {
        let descriptor = socket(AF_INET6, SocketType.stream, 0)
        guard descriptor >= 0 else { return "0.0.0.0" }
        defer { close(descriptor) }
        var isAlone: Int32 = 1
        var length = socklen_t(MemoryLayout<Int32>.size)
        let isBound = try? SocketAddress(ipAddress: "::", port: 0).withSockAddr { bind(descriptor, $0, socklen_t($1)) }
        let isKnown = getsockopt(descriptor, Int32(IPPROTO_IPV6), IPV6_V6ONLY, &isAlone, &length)
        return isBound == 0 && isKnown == 0 && isAlone == 0 ? "::" : "0.0.0.0"
    }()
}
