package import ApusChannels
import ApusNet
import ApusPrimitives
import Foundation
import Logging
import NIOCore
import NIOPosix
import ServiceLifecycle

package final class DNSServer: Service {
    struct CannotListen: Error, CustomStringConvertible {
        let description: String
    }

    /// A further TCP connection replaces the longest idle one.
    static let maximumConnections = 1024
    /// The number of attempts to find a port that is free for both protocols.
    private static let attempts = 20

    package let boundPort = Signal<Int>()
    private let responder: any DNSResponder
    private let host: String
    private let port: Int
    private let isIPv6Only: Bool
    private let idleTimeout: Duration
    private let connections = Locked<[ObjectIdentifier: any NIOCore.Channel]>([:])

    /// - Parameters:
    ///   - port: 0 takes any free one.
    ///   - isIPv6Only: the host `::` leaves IPv4 to another server.
    ///   - idleTimeout: a connection is closed after so long without a response.
    package init(
        _ responder: any DNSResponder, host: String, port: Int, isIPv6Only: Bool = false,
        idleTimeout: Duration = .seconds(10)
    ) {
        (self.responder, self.host, self.port) = (responder, host, port)
        (self.isIPv6Only, self.idleTimeout) = (isIPv6Only, idleTimeout)
    }

    package func run() async throws {
        let (stream, datagrams): (any NIOCore.Channel, DatagramListener)
        do {
            (stream, datagrams) = try await listen(attempts: port == 0 ? Self.attempts : 1)
        } catch {
            let reason: String = ErrorText.reason(error)
            let failure = CannotListen(description: "cannot serve DNS on port \(port) of \(host): \(reason)")
            boundPort.fail(failure)
            throw failure
        }
        boundPort.send(stream.localAddress?.port ?? port)
        try? await gracefulShutdown()
        try? await stream.close()
        await datagrams.stop()
        for connection in connections.withLock({ Array($0.values) }) { connection.close(promise: nil) }
    }

    private func listen(attempts: Int) async throws -> (any NIOCore.Channel, DatagramListener) {
        let limit = ConnectionLimit(Self.maximumConnections, logger: Logger(label: "apus.dns"))
        var bootstrap = Listener.bootstrap(limit: limit) { try self.accept($0) }
        if isIPv6Only {
            bootstrap = bootstrap.serverChannelOption(
                ChannelOptions.Types.SocketOption(level: .ipv6, name: .ipv6_v6only), value: 1)
        }
        // On a machine with only IPv6, the resolver would turn 0.0.0.0 into an address of that family.
        let literal = try? SocketAddress(ipAddress: host, port: port)
        let stream = try await (literal.map(bootstrap.bind(to:)) ?? bootstrap.bind(host: host, port: port)).get()
        do {
            guard let address = stream.localAddress else { throw ChannelError.unknownLocalAddress }
            return (
                stream,
                try DatagramListener(address, isIPv6Only: isIPv6Only, responder: responder, loop: stream.eventLoop)
            )
        } catch {
            try? await stream.close()
            guard attempts > 1 else { throw error }
            return try await listen(attempts: attempts - 1)
        }
    }

    private func accept(_ channel: any NIOCore.Channel) throws {
        let id = ObjectIdentifier(channel)
        connections.withLock { $0[id] = channel }
        channel.closeFuture.whenComplete { _ in self.connections.withLock { $0[id] = nil } }
        let source = channel.remoteAddress?.withSockAddr { address, _ in IPAddress(address) }
        try channel.pipeline.syncOperations.addHandlers(
            BackPressureHandler(), IdleStateHandler(writeTimeout: TimeAmount(idleTimeout)),
            DNSStreamHandler(responder, source: source ?? .unspecified))
    }
}
