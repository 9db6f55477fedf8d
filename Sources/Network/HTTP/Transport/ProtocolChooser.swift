import ApusPrimitives
package import Logging
package import NIOCore
package import NIOSSL
import NIOTLS

/// Holds a connection until its protocol is known, from ALPN with TLS or else from its first bytes. It then replaces
/// itself with that protocol's handlers, and replays what it has read.
package final class ProtocolChooser: ChannelInboundHandler, RemovableChannelHandler {
    package typealias InboundIn = ByteBuffer
    package typealias InboundOut = ByteBuffer

    package struct Choice: Sendable {
        package let isHTTP2: Bool
        package let certificate: NIOSSLCertificate?
    }

    private let isTLS: Bool
    private let timeout: Duration
    private let logger: Logger
    private let install: (any Channel, Choice) throws -> Void
    private var received = ByteBuffer()
    private var isChosen = false
    private var deadline: Scheduled<Void>?

    /// - Parameters:
    ///   - timeout: for the handshake or the first bytes; then the connection is closed.
    ///   - install: appends handlers to the pipeline of the active channel. An error closes the connection.
    package init(
        isTLS: Bool, timeout: Duration, logger: Logger, install: @escaping (any Channel, Choice) throws -> Void
    ) {
        self.isTLS = isTLS
        self.timeout = timeout
        self.logger = logger
        self.install = install
    }

    package func handlerAdded(context: ChannelHandlerContext) {
        let channel = context.channel
        deadline = context.eventLoop.scheduleTask(in: TimeAmount(timeout)) { channel.close(promise: nil) }
    }

    package func handlerRemoved(context: ChannelHandlerContext) {
        deadline?.cancel()
    }

    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if isChosen { return context.fireChannelRead(data) }
        var bytes = unwrapInboundIn(data)
        received.writeBuffer(&bytes)
        // With TLS, the choice is made when the handshake completes.
        guard !isTLS else { return }
        let preface = UnsafeRawBufferPointer(HTTP2Connection.preface)
        let mayBeHTTP2 = received.withUnsafeReadableBytes { $0.starts(with: preface.prefix($0.count)) }
        guard !mayBeHTTP2 || received.readableBytes >= preface.count else { return }
        choose(Choice(isHTTP2: mayBeHTTP2, certificate: nil), context)
    }

    package func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .handshakeCompleted(let name)? = event as? TLSUserEvent, !isChosen {
            let tls = try? context.pipeline.syncOperations.handler(type: NIOSSLHandler.self)
            choose(Choice(isHTTP2: name == "h2", certificate: tls?.peerCertificate), context, event: event)
        } else if !isChosen, event is ChannelShouldQuiesceEvent || event as? ChannelEvent == .inputClosed {
            context.close(promise: nil)
        } else {
            context.fireUserInboundEventTriggered(event)
        }
    }

    package func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if isChosen { return context.fireErrorCaught(error) }
        logger.debug(
            "connection failed before its protocol was detected", metadata: ["reason": "\(ErrorText.describe(error))"])
        context.close(promise: nil)
    }

    private func choose(_ choice: Choice, _ context: ChannelHandlerContext, event: Any? = nil) {
        isChosen = true
        do {
            try install(context.channel, choice)
        } catch {
            logger.error("cannot set up a connection", metadata: ["reason": "\(ErrorText.describe(error))"])
            return context.close(promise: nil)
        }
        if let event { context.fireUserInboundEventTriggered(event) }
        if received.readableBytes > 0 {
            context.fireChannelRead(wrapInboundOut(received))
            context.fireChannelReadComplete()
        }
        received = ByteBuffer()
        context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
    }
}
