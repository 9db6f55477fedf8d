package import NIOCore

/// Holds a connection's first bytes until the ClientHello is complete, then passes them on and removes itself. The
/// connection's own timeout for its first request bounds the wait.
package final class ClientHelloReader: ChannelInboundHandler, RemovableChannelHandler {
    package typealias InboundIn = ByteBuffer

    /// Returns the handler that replaces the reader, if any. An error closes the connection.
    package typealias Choose = (ClientHello) throws -> (any ChannelHandler)?

    private var choose: Choose?
    private var received: ByteBuffer?

    package init(choose: @escaping Choose) {
        self.choose = choose
    }

    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard let choose else { return context.fireChannelRead(data) }
        received.setOrWriteImmutableBuffer(unwrapInboundIn(data))
        guard let bytes = received, let hello = ClientHello(bytes) else { return }
        self.choose = nil
        received = nil
        let pipeline = context.pipeline.syncOperations
        do {
            if let handler = try choose(hello) { try pipeline.addHandler(handler, position: .after(self)) }
        } catch {
            return context.close(promise: nil)
        }
        guard context.channel.isActive else { return }
        context.fireChannelRead(NIOAny(bytes))
        pipeline.removeHandler(context: context, promise: nil)
    }
}
