import ApusPrimitives
import NIOCore
import NIOPosix

/// Two TCP proxies for a service. A proxy can drop a response: the service has handled the request, but
/// the client's connection is closed.
struct LossyProxies: Sendable {
    private let listeners: [any Channel]
    private let losesNext: Locked<Bool>

    static func open(to port: Int) async throws -> LossyProxies {
        let losesNext = Locked(false)
        var listeners: [any Channel] = []
        for _ in 0..<2 { listeners.append(try await listen(before: port, losesNext)) }
        return LossyProxies(listeners: listeners, losesNext: losesNext)
    }

    private static func listen(before port: Int, _ losesNext: Locked<Bool>) async throws -> any Channel {
        try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { client in
                ClientBootstrap(group: client.eventLoop)
                    .channelInitializer { service in
                        service.eventLoop.makeCompletedFuture {
                            try service.pipeline.syncOperations.addHandler(Passage(to: client, losesNext))
                        }
                    }
                    .connect(host: "127.0.0.1", port: port)
                    .flatMapThrowing { service in
                        try client.pipeline.syncOperations.addHandler(Passage(to: service, Locked(false)))
                    }
            }
            .bind(host: "127.0.0.1", port: 0).get()
    }

    var ports: [Int] { listeners.compactMap(\.localAddress?.port) }

    func loseNextResponse() { losesNext.withLock { $0 = true } }

    /// Whether the response after the last `loseNextResponse` has been dropped.
    var hasLost: Bool { losesNext.withLock { !$0 } }

    func close() async throws {
        for listener in listeners { try await listener.close() }
    }
}

/// Forwards the bytes of one channel to the other.
private final class Passage: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let other: any Channel
    private let losesNext: Locked<Bool>

    init(to other: any Channel, _ losesNext: Locked<Bool>) {
        self.other = other
        self.losesNext = losesNext
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let isLost = losesNext.withLock { losesNext in
            defer { losesNext = false }
            return losesNext
        }
        if isLost { return context.close(promise: nil) }
        other.writeAndFlush(unwrapInboundIn(data), promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) {
        other.close(promise: nil)
    }
}
