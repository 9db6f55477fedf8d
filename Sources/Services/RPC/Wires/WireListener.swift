import ApusPrimitives
import Logging
import NIOCore
import NIOPosix

/// Accepts the connections of a server that runs without a host.
struct WireListener: Sendable {
    let maxConnections: Int
    let logger: Logger
    let serve: @Sendable (any Channel) throws -> Void

    /// Until the task is cancelled; then it closes all connections.
    func run(
        host: String, port: Int, group: any EventLoopGroup, listening: @Sendable (SocketAddress) -> Void
    ) async throws {
        // Nil when no more are admitted.
        let open = Locked<[ObjectIdentifier: any Channel]?>([:])
        let server = try await ServerBootstrap(group: group)
            .serverChannelOption(.backlog, value: 1024)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try admit(channel, open) }
            }
            .bind(host: host, port: port).get()
        if let address = server.localAddress { listening(address) }
        await withTaskCancellationHandler {
            try? await server.closeFuture.get()
        } onCancel: {
            server.close(promise: nil)
        }
        let rest = open.withLock { open in
            defer { open = nil }
            return open.map { Array($0.values) } ?? []
        }
        for channel in rest { try? await channel.close() }
    }

    private func admit(_ channel: any Channel, _ open: Locked<[ObjectIdentifier: any Channel]?>) throws {
        let id = ObjectIdentifier(channel)
        let isAdmitted = open.withLock { open in
            guard let count = open?.count, count < maxConnections else { return false }
            open?[id] = channel
            return true
        }
        guard isAdmitted else {
            logger.warning("too many connections", metadata: ["limit": "\(maxConnections)"])
            return channel.close(promise: nil)
        }
        channel.closeFuture.whenComplete { _ in open.withLock { $0?[id] = nil } }
        try serve(channel)
    }
}
