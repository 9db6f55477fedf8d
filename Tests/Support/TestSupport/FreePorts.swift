import ApusPrimitives
import Foundation
import NIOCore
import NIOPosix

/// Ports of the loopback that are free now, for servers that are started again, or know each other's before any has started.
///
/// Below those of outgoing connections and of `LoopbackPorts`, which would otherwise take one while its server is down, or lose one.
/// And no port twice: its twin in UDP stays bound, which tells the tests of other processes.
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
