import ApusPrimitives
import NIOCore
import NIOPosix
import TestSupport

/// A server on the loopback that sends only the bytes that the test gives it.
final class ScriptedServer: Sendable {
    /// The head of a response with a chunked body.
    static let chunkedHead = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"

    private final class RequestHandler: ChannelInboundHandler, Sendable {
        typealias InboundIn = ByteBuffer

        let requests: Locked<[any NIOCore.Channel]>

        init(_ requests: Locked<[any NIOCore.Channel]>) { self.requests = requests }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            guard String(buffer: unwrapInboundIn(data)).contains(" HTTP/1.1\r\n") else { return }
            requests.withLock { [channel = context.channel] in $0.append(channel) }
        }
    }

    private let listener: any NIOCore.Channel
    /// The connection of each request.
    private let requests: Locked<[any NIOCore.Channel]>

    init() async throws {
        let requests = Locked<[any NIOCore.Channel]>([])
        self.requests = requests
        listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { $0.pipeline.addHandler(RequestHandler(requests)) }
            .bind(host: "127.0.0.1", port: 0).get()
    }

    deinit {
        for channel in requests.withLock({ $0 }) + [listener] { channel.close(promise: nil) }
    }

    var url: String { "http://127.0.0.1:\(listener.localAddress?.port ?? 0)/" }
    var requestCount: Int { requests.withLock { $0.count } }

    static func chunk(_ text: String) -> String { "\(String(text.utf8.count, radix: 16))\r\n\(text)\r\n" }

    /// Waits for a request, counted from 0, and returns its connection.
    func connection(_ number: Int = 0) async throws -> any NIOCore.Channel {
        try await eventually { requestCount > number }
        return requests.withLock { $0[number] }
    }

    func send(_ text: String, to number: Int = 0) async throws {
        try await connection(number).writeAndFlush(ByteBuffer(string: text)).get()
    }

    func waitForClose(of number: Int = 0) async throws {
        let channel = try await connection(number)
        try await eventually { !channel.isActive }
    }
}
