import ApusPrimitives
import NIOCore

/// Performs the handshake on a `PeerLink`'s outbound connection, and notifies the link when the connection closes. The
/// peer sends nothing after its handshake response, so any further frame is an error.
final class OutgoingHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let link: PeerLink
    private var frames = PeerFrameReader(maximumBytes: Hello.maximumBytes)
    private var isWelcome = false

    init(link: PeerLink) {
        self.link = link
    }

    func channelActive(context: ChannelHandlerContext) {
        link.connected(context.channel)
        var buffer = context.channel.allocator.buffer(capacity: 128)
        buffer.writeFrame(link.greeting.encoded())
        context.writeAndFlush(wrapOutboundOut(buffer), promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var bytes = unwrapInboundIn(data)
        frames.append(&bytes)
        do {
            while let frame = try frames.next() {
                guard !isWelcome else { throw NodeError(.wrongPeer, "unexpected data") }
                let welcome = try Welcome(decoding: frame)
                try link.checkCertificate(context)
                if let rejection = welcome.rejection { return link.rejected(rejection, isRemoved: welcome.isRemoved) }
                isWelcome = true
                link.welcomed(on: context.channel)
            }
        } catch {
            link.rejected(ErrorText.describe(error))
            context.close(promise: nil)
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        link.ended(context.channel)
        context.fireChannelInactive()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if let reason = TCPTransportTLS.explain(error) { link.tlsFailed(reason) }
        context.close(promise: nil)
    }
}
