import ApusPrimitives
import Logging
import NIOCore

/// Logs an error of a listening channel, after which the server accepts no more connections.
///
/// It replaces Hummingbird's own log, which reports an ordinary cancellation as an error too.
final class ListenerErrorLogger: ChannelInboundHandler {
    typealias InboundIn = NIOAny

    private let logger: Logger

    init(_ logger: Logger) { self.logger = logger }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        logger.error("cannot accept a connection", metadata: ["error": "\(ErrorText.describe(error))"])
        context.fireErrorCaught(error)
    }
}
