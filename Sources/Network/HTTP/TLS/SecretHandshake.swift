import ApusPSK
import ApusPrimitives
import NIOCore
import NIOSSL
import NIOTLS

/// Waits for a TLS handshake with an `InstallationSecret`, and then removes itself. Later handlers see only plaintext.
final class SecretHandshake: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = NIOAny

    private static let timeout: TimeAmount = .seconds(5)

    private var completion: EventLoopPromise<Void>?
    private var timer: Scheduled<Void>?

    /// Puts `tls` below all handlers of a channel. If the future fails, with `PeerTLS.Failure`, the channel is closed.
    static func begin(_ tls: NIOSSLHandler, on channel: any Channel) throws -> EventLoopFuture<Void> {
        let handshake = SecretHandshake()
        try channel.pipeline.syncOperations.addHandler(handshake, position: .first)
        let completion: EventLoopPromise<Void> = channel.eventLoop.makePromise()
        handshake.completion = completion
        try channel.pipeline.syncOperations.addHandler(tls, position: .first)
        return completion.futureResult
    }

    func handlerAdded(context: ChannelHandlerContext) {
        timer = context.eventLoop.assumeIsolated().scheduleTask(in: Self.timeout) {
            self.fail("no TLS handshake within 5 s", context)
        }
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        timer.take()?.cancel()
        completion.take()?.fail(PeerTLS.Failure(description: "the connection closed during the TLS handshake"))
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case .handshakeCompleted? = event as? TLSUserEvent else {
            return context.fireUserInboundEventTriggered(event)
        }
        completion.take()?.succeed()
        context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        let advice: String = "the peer has another secret; give all processes the same \(InstallationSecret.variable)"
        fail(PreSharedKeyTLS.isKeyRejected("\(error)") ? advice : ErrorText.describe(error), context)
    }

    private func fail(_ reason: String, _ context: ChannelHandlerContext) {
        let failure = PeerTLS.Failure(description: reason)
        completion.take()?.fail(failure)
        context.fireErrorCaught(failure)
        context.close(promise: nil)
    }
}
