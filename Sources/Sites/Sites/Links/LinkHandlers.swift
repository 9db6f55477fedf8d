import NIOCore
import NIOTLS

/// The first handler of an accepted connection, which can close the socket below TLS.
final class LinkDisconnector: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    /// The event that closes the socket immediately, without waiting for the peer's part of a TLS shutdown.
    struct Disconnect {}

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is Disconnect { context.close(promise: nil) } else { context.fireUserInboundEventTriggered(event) }
    }
}

/// Calls `completed` when the TLS handshake has finished. Only a finished handshake proves that the peer has the shared
/// key, because an attacker can replay a ClientHello.
final class LinkHandshakeObserver: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let completed: () throws -> Void

    init(_ completed: @escaping () throws -> Void) { self.completed = completed }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case TLSUserEvent.handshakeCompleted = event else { return context.fireUserInboundEventTriggered(event) }
        do {
            try completed()
            // `completed` has added the RPC server to the pipeline. That server sends its greeting when a read
            // completes. Simulate a read, so that the greeting is sent without waiting for the client's input.
            context.fireChannelReadComplete()
        } catch {
            context.close(promise: nil)
        }
    }
}

extension Channel {
    func disconnectLink() { pipeline.fireUserInboundEventTriggered(LinkDisconnector.Disconnect()) }
}
