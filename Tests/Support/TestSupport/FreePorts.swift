import ApusPrimitives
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
            ).get()) != nil,
            let channel = try? await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .bind(host: "127.0.0.1", port: port).get()
        else { continue }
        try await channel.close()
        ports.append(port)
    }
    return ports
}

private let nextPort = Locked(Int.random(in: 10_000..<20_000))
