import ApusControlPlane
import ApusPrimitives
import Foundation
import NIOCore

extension ServerOptions {
    /// Before the first start writes the addresses into the data folder, where another flag no longer changes them.
    func checkPorts() throws(ServerFlaw) {
        let flags = [("client", listenClientURLs), ("peer", listenPeerURLs), ("metrics", listenMetricsURLs)]
        for (kind, urls) in flags {
            for url in urls where !url.isUnix && url.port != 0 && Self.isTaken(url) {
                throw ServerFlaw("--listen-\(kind)-urls: address already in use: \(url)")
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
        // Without listening, so that nobody takes it for the server.
        return address.withSockAddr { bind(descriptor, $0, socklen_t($1)) != 0 && errno == EADDRINUSE }
    }
}
