import ApusCoordination
import ApusPrimitives
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL

/// An HTTP server that records its requests, and by default responds with its name.
final class Backend: Sendable {
    struct Seen: Sendable {
        let head: HTTPRequestHead
        let clientPort: Int?
        var body = ""
        var trailers: HTTPHeaders?

        subscript(name: String) -> [String] { head.headers[name] }
    }

    /// Returns the response to a request, or nil to send none. The status 0 closes the connection.
    typealias Script = @Sendable (Seen) -> (status: Int, body: String)?

    let name: String
    private let seen: Locked<[Seen]>
    private let channel: any Channel

    /// - Parameter name: `service` or `service/version`.
    init(
        _ name: String, host: String = "127.0.0.1", port: Int = 0, tls: TLSConfiguration? = nil,
        headers: [(String, String)] = [], script: Script? = nil
    ) async throws {
        let (seen, context) = (Locked<[Seen]>([]), try tls.map { try NIOSSLContext(configuration: $0) })
        (self.name, self.seen) = (name, seen)
        channel = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton).childChannelInitializer {
            channel in
            channel.eventLoop.makeCompletedFuture {
                let pipeline = channel.pipeline.syncOperations
                if let context { try pipeline.addHandler(NIOSSLServerHandler(context: context)) }
                try pipeline.configureHTTPServerPipeline()
                try pipeline.addHandler(
                    Responder(headers: headers) { request in
                        seen.withLock { $0.append(request) }
                        return script == nil ? (200, name) : script?(request)
                    })
            }
        }.bind(host: host, port: port).get()
    }

    deinit { channel.close(promise: nil) }

    var port: Int { channel.localAddress?.port ?? 0 }
    var requests: [Seen] { seen.withLock { $0 } }

    /// The backend as a registered instance. Its version is also its zone.
    var instance: ServiceInstance {
        let parts = name.split(separator: "/", maxSplits: 1).map(String.init)
        return ServiceInstance(
            service: parts[0], id: name, host: "127.0.0.1", port: port, zone: parts.last,
            metadata: ["version": parts.last ?? ""])
    }
}

private final class Responder: ChannelInboundHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias OutboundOut = HTTPServerResponsePart

    private let headers: HTTPHeaders
    private let script: Backend.Script
    private var request: Backend.Seen?

    init(headers: [(String, String)], _ script: @escaping Backend.Script) {
        self.headers = HTTPHeaders([("server", "backend")] + headers)
        self.script = script
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head(let head): request = Backend.Seen(head: head, clientPort: context.remoteAddress?.port)
        case .body(let piece): request?.body += String(buffer: piece)
        case .end(let trailers):
            request?.trailers = trailers
            guard let (status, body) = request.flatMap(script) else { return }
            guard status != 0 else { return context.close(promise: nil) }
            let head = HTTPResponseHead(
                version: .http1_1, status: .init(statusCode: status), headers: headers)
            context.write(wrapOutboundOut(.head(head)), promise: nil)
            context.write(wrapOutboundOut(.body(.byteBuffer(ByteBuffer(string: body)))), promise: nil)
            context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
        }
    }
}
