public import NIOCore

/// A minimal HTTP/1.1 client for load generators, which sends one encoded request at a time and collects its response.
///
/// It does not support `HEAD`, interim responses, or bodies that end with the connection or exceed 4 MiB. An event of an
/// `IdleStateHandler` before it closes the connection.
public final class HTTP1ClientHandler: ChannelInboundHandler {
    public typealias InboundIn = ByteBuffer

    /// A response without its headers.
    public struct Response: Sendable {
        /// The status code.
        public let status: Int
        /// The body, without transfer coding.
        public let body: [UInt8]
    }

    private struct ResponseError: Error, CustomStringConvertible {
        let description: String = "the response is not HTTP/1.1"
    }

    private static let maxBytes: Int = 4 << 20

    private var input: ByteBuffer = ByteBuffer()
    private var scanner: HeadScanner = HeadScanner()
    private var head: ResponseHead = ResponseHead()
    private var decoder: BodyDecoder?
    private var body: [UInt8] = []
    private var waiting: CheckedContinuation<Response, any Error>?

    /// Creates the handler of one connection.
    public init() {}

    /// Writes a request. Call it on the event loop, after the previous request has been completed.
    ///
    /// - Parameter continuation: gets the response, or the error with which the connection ended.
    public func send(
        _ request: ByteBuffer, on channel: any Channel,
        resuming continuation: CheckedContinuation<Response, any Error>
    ) {
        guard channel.isActive else { return continuation.resume(throwing: ChannelError.ioOnClosedChannel) }
        waiting = continuation
        channel.writeAndFlush(request, promise: nil)
    }

    public func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var more = unwrapInboundIn(data)
        if input.readableBytes == 0 { input = more } else { input.writeBuffer(&more) }
        do {
            guard input.readableBytes + body.count <= Self.maxBytes else { throw ResponseHead.Garbage() }
            guard try readResponse() else { return }
            let response = Response(status: head.status, body: exchange(&body, with: []))
            if !head.keepAlive { context.close(promise: nil) }
            scanner = HeadScanner()
            decoder = nil
            head.reset()
            waiting.take()?.resume(returning: response)
        } catch {
            errorCaught(context: context, error: error)
        }
    }

    private func readResponse() throws -> Bool {
        if decoder == nil {
            guard case .complete(let length) = input.withUnsafeReadableBytes({ scanner.scan($0) }),
                let bytes = input.readSlice(length: length)
            else { return false }
            try head.parse(bytes, forHead: false, maxFields: 128)
            decoder = BodyDecoder(head.body)
        }
        while let part = try decoder?.next(&input) {
            switch part {
            case .data(let bytes): bytes.withUnsafeReadableBytes { body += $0 }
            case .more: return false
            case .end: return true
            }
        }
        return false
    }

    public func errorCaught(context: ChannelHandlerContext, error: any Error) {
        waiting.take()?.resume(
            throwing: error is ResponseHead.Garbage ? ResponseError() : error)
        context.close(promise: nil)
    }

    public func channelInactive(context: ChannelHandlerContext) {
        waiting.take()?.resume(throwing: ChannelError.eof)
    }

    public func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is IdleStateHandler.IdleStateEvent { context.close(promise: nil) }
    }
}
