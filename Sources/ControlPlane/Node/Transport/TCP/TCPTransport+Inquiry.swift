import ApusPrimitives
import ApusRaft
import NIOCore
import NIOPosix

extension TCPTransport {
    /// Asks a running node to describe its cluster, such as its name and members, so that the caller can join it.
    ///
    /// - Parameter address: The node's peer address.
    /// - Throws: `NodeError` `.wrongPeer` if the node rejects the request or speaks another protocol; `.timeout` after
    ///   the connect and handshake timeouts; or the connection error.
    public static func inquire(
        at address: String, settings: TCPTransportSettings = TCPTransportSettings()
    ) async throws -> [UInt8] {
        let (host, port) = try parse(address)
        let tls = try TCPTransportTLS.Contexts(settings)
        let eventLoop = MultiThreadedEventLoopGroup.singleton.next()
        let response = eventLoop.makePromise(of: [UInt8].self)
        let limit = settings.maximumFrameBytes
        let late = NodeError(.timeout, "\(address) did not identify its cluster in time", retry: .after(.seconds(1)))
        let timeout = eventLoop.scheduleTask(in: TimeAmount(settings.connectTimeout + settings.handshakeTimeout)) {
            response.fail(late)
        }
        defer { timeout.cancel() }
        let connecting = ClientBootstrap(group: eventLoop)
            .connectTimeout(TimeAmount(settings.connectTimeout))
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    if let tls { try channel.pipeline.syncOperations.addHandler(tls.clientHandler(for: host)) }
                    try channel.pipeline.syncOperations.addHandler(
                        InquiryHandler(promise: response, limit: limit, tls: tls))
                }
            }
            .connect(host: host, port: port)
        connecting.whenFailure { error in
            if case ChannelError.connectTimeout = error { response.fail(late) } else { response.fail(error) }
        }
        defer { connecting.whenSuccess { $0.close(promise: nil) } }
        return try await response.futureResult.get()
    }
}

/// The client side of `TCPTransport.inquire`: it performs the handshake, and reads one frame describing the cluster.
private final class InquiryHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let promise: EventLoopPromise<[UInt8]>
    private let limit: Int
    private let tls: TCPTransportTLS.Contexts?
    private var frames = PeerFrameReader(maximumBytes: Hello.maximumBytes)
    private var isWelcome = false

    init(promise: EventLoopPromise<[UInt8]>, limit: Int, tls: TCPTransportTLS.Contexts?) {
        self.tls = tls
        self.promise = promise
        self.limit = limit
    }

    func channelActive(context: ChannelHandlerContext) {
        let hello = Hello(cluster: "", from: NodeID(0), to: NodeID(0), lane: .inquiry, address: "")
        var buffer = context.channel.allocator.buffer(capacity: 64)
        buffer.writeFrame(hello.encoded())
        context.writeAndFlush(wrapOutboundOut(buffer), promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var bytes = unwrapInboundIn(data)
        frames.append(&bytes)
        do {
            while let frame = try frames.next() {
                if isWelcome { return promise.succeed(frame) }
                try tls?.check(context)
                if let rejection = try Welcome(decoding: frame).rejection { throw NodeError(.wrongPeer, rejection) }
                isWelcome = true
                frames = frames.allowing(limit)
            }
        } catch {
            promise.fail(error)
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        promise.fail(NodeError(.wrongPeer, "the connection closed before the response"))
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        promise.fail(TCPTransportTLS.explain(error).map { NodeError(.wrongPeer, $0, cause: error) } ?? error)
        context.close(promise: nil)
    }
}
