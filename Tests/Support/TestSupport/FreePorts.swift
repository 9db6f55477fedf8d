import ApusPrimitives
import Foundation
import NIOCore
import NIOPosix

/// Finds free loopback ports, for servers that restart or must know each other's ports before they start.
///
/// The range is below those of outgoing connections and `LoopbackPorts`, so neither can take a port while its server is
/// down. No port is returned twice: the same UDP port stays bound, which reserves it against other test processes.
public func freePorts(_ count: Int) async throws -> [Int] {
    var ports: [Int] = []
    while ports.count < count {
        let port = nextPort.withLock { next in
            next = next < 19_999 ? next + 1 : 10_000
            return next
        }
        guard
            (try? await DatagramBootstrap(group: MultiThreadedEventLoopGroup.singleton).bind(
                host: "127.0.0.1", port: port
            ).get()) != nil, isFree(port)
        else { continue }
        ports.append(port)
    }
    return ports
}

/// The socket does not listen: a child process that inherits it meanwhile would keep the port from its server.
private func isFree(_ port: Int) -> Bool {
    let descriptor = socket(AF_INET, SocketType.stream | SocketType.closeOnExec, 0)
    defer { close(descriptor) }
    var isOn: Int32 = 1
    setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &isOn, socklen_t(MemoryLayout<Int32>.size))
    return (try? SocketAddress(ipAddress: "127.0.0.1", port: port))?.withSockAddr {
        bind(descriptor, $0, socklen_t($1))
    } == 0
}

private let nextPort = Locked(Int.random(in: 10_000..<20_000))
