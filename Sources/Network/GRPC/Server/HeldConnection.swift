import NIOCore

/// Keeps an HTTP/2 connection waiting until `GRPCServer.releaseConnections()` is called.
///
/// The client gets no SETTINGS frame meanwhile, so it does not consider the connection ready and uses other servers.
final class HeldConnection: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundIn = NIOAny

    struct Release: Sendable {}

    /// The buffer size at which reading stops. Below it, the handler keeps reading so that it notices a disconnect.
    private static let maxBufferedBytes: Int = 4_096

    private let serve: (any Channel) throws -> Void
    private var received: ByteBuffer = ByteBuffer()
    /// The user events that arrived while waiting, such as TLS's negotiated protocol. `release` fires them again.
    private var events: [Any] = []

    /// - Parameter serve: appends the handlers of the connection to the pipeline.
    init(serve: @escaping (any Channel) throws -> Void) {
        self.serve = serve
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        received.writeImmutableBuffer(unwrapInboundIn(data))
    }

    func read(context: ChannelHandlerContext) {
        if received.readableBytes < Self.maxBufferedBytes { context.read() }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is Release {
            release(context)
        } else if event is ChannelShouldQuiesceEvent || event as? ChannelEvent == .inputClosed {
            context.close(promise: nil)
        } else {
            events.append(event)
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }

    private func release(_ context: ChannelHandlerContext) {
        guard (try? serve(context.channel)) != nil else { return context.close(promise: nil) }
        for event in events { context.fireUserInboundEventTriggered(event) }
        let buffered: ByteBuffer = received
        received = ByteBuffer()
        context.fireChannelRead(wrapInboundOut(buffered))
        context.fireChannelReadComplete()
        context.read()
        context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
    }
}
