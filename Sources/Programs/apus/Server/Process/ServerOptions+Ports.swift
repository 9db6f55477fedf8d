import ApusControlPlane
import ApusPrimitives
import Foundation
import NIOCore

extension ServerOptions {
    /// Call this before the first start stores the addresses in the data directory, where flags cannot change them.
    func checkPorts() throws(CommandError) {
        for (flag, urls) in listeners {
            for url in urls where !url.isUnix && url.port != 0 && Self.isTaken(url) {
                throw CommandError("\(flag): address already in use: \(url)")
            }
        }
    }

    private static func isTaken(_ url: ServiceURL) -> Bool {
        let host = url.host == "localhost" ? "127.0.0.1" : url.host
        guard let address = try? SocketAddress(ipAddress: host, port: url.port) else { return false }
        let descriptor = socket(address.protocol.rawValue, SocketType.stream, 0)
        defer { close(descriptor) }
        var isOn: Int32 = 1
        setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &isOn, socklen_t(MemoryLayout.size(ofValue: isOn)))
        // It binds without listening, so that no client mistakes the socket for the server.
        return address.withSockAddr { bind(descriptor, $0, socklen_t($1)) != 0 && errno == EADDRINUSE }
    }
}
