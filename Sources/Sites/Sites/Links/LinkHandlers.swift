import NIOCore
import NIOTLS

/// The first handler of an accepted connection. It tells `choose` whether the first byte begins a TLS handshake.
final class LinkProtocolChooser: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    /// The event that closes the socket immediately, without waiting for the peer's part of a TLS shutdown.
    struct Disconnect {}

    /// The content type of a TLS handshake record (RFC 5246, section 6.2.1).
    private static let handshake: UInt8 = 22

    private var choose: ((_ isTLS: Bool) throws -> Void)?

    init(_ choose: @escaping (_ isTLS: Bool) throws -> Void) { self.choose = choose }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        do {
            if let first = unwrapInboundIn(data).readableBytesView.first { try choose.take()?(first == Self.handshake) }
            context.fireChannelRead(data)
        } catch {
            context.close(promise: nil)
        }
    }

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
    func disconnectLink() { pipeline.fireUserInboundEventTriggered(LinkProtocolChooser.Disconnect()) }
}
