import ApusPrimitives
import NIOCore
import NIOPosix
import NIOSSL
import TestSupport

/// A TCP server that speaks first: it sends its name and a line feed, and then records what it receives.
final class TCPBackend: Sendable {
    struct Connection: Sendable {
        let channel: any Channel
        var received: [UInt8] = []
        /// Whether the client has half-closed or closed the connection.
        var hasEnded: Bool = false

        var text: String { String(decoding: received, as: UTF8.self) }
    }

    let name: String
    private let accepted: Locked<[Connection]>
    private let channel: any Channel

    /// - Parameter reads: false leaves it to the test to turn on `autoRead`.
    init(_ name: String, usesTLS: Bool = false, reads: Bool = true) async throws {
        let accepted = Locked<[Connection]>([])
        let context = usesTLS ? try NIOSSLContext(configuration: TestCertificates.forServer(asksClients: false)) : nil
        self.name = name
        self.accepted = accepted
        channel = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelOption(.allowRemoteHalfClosure, value: true)
            .childChannelOption(.autoRead, value: reads)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    let pipeline = channel.pipeline.syncOperations
                    if let context { try pipeline.addHandler(NIOSSLServerHandler(context: context)) }
                    try pipeline.addHandler(Recorder(greeting: name + "\n", accepted: accepted))
                }
            }.bind(host: "127.0.0.1", port: 0).get()
    }

    deinit {
        channel.close(promise: nil)
        for connection in connections { connection.channel.close(promise: nil) }
    }

    var address: String { "127.0.0.1:\(port)" }
    var port: Int { channel.localAddress?.port ?? 0 }
    var connections: [Connection] { accepted.withLock { $0 } }
}

/// Returns a document whose `services` are these backends.
func services(_ backends: TCPBackend...) -> String {
    "services: {\(backends.map { "\($0.name): '\($0.address)'" }.joined(separator: ", "))}"
}

private final class Recorder: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let greeting: String
    private let accepted: Locked<[TCPBackend.Connection]>
    private var index: Int = 0

    init(greeting: String, accepted: Locked<[TCPBackend.Connection]>) {
        self.greeting = greeting
        self.accepted = accepted
    }

    func channelActive(context: ChannelHandlerContext) {
        index = accepted.withLock {
            $0.append(TCPBackend.Connection(channel: context.channel))
            return $0.count - 1
        }
        context.writeAndFlush(NIOAny(ByteBuffer(string: greeting)), promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let bytes = Array(buffer: unwrapInboundIn(data))
        accepted.withLock { $0[index].received += bytes }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed { accepted.withLock { $0[index].hasEnded = true } }
    }

    func channelInactive(context: ChannelHandlerContext) {
        accepted.withLock { $0[index].hasEnded = true }
    }
}
