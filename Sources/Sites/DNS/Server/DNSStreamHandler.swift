import ApusNet
import ApusPrimitives
import NIOCore

/// Serves length-prefixed messages over TCP (RFC 7766), and pauses while the client does not read.
final class DNSStreamHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let responder: any DNSResponder
    private let source: IPAddress
    private var unread = ByteBuffer()
    private var slot: ConnectionSlot?

    init(_ responder: any DNSResponder, source: IPAddress) {
        (self.responder, self.source) = (responder, source)
    }

    func handlerAdded(context: ChannelHandlerContext) { slot = ConnectionSlot.track(context.channel) }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        unread.discardReadBytes()
        unread.writeImmutableBuffer(unwrapInboundIn(data))
        answer(context)
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) { answer(context) }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is IdleStateHandler.IdleStateEvent { context.close(promise: nil) }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

    private func answer(_ context: ChannelHandlerContext) {
        while context.channel.isWritable, let message = unread.readLengthPrefixedSlice(as: UInt16.self) {
            slot?.setBusy(true)
            defer { slot?.setBusy(false) }
            guard let response = responder.respond(to: message, from: source, isDatagram: false) else {
                return context.close(promise: nil)
            }
            var framed = ByteBuffer(integer: UInt16(response.readableBytes))
            framed.writeImmutableBuffer(response)
            context.writeAndFlush(wrapOutboundOut(framed), promise: nil)
        }
    }
}
