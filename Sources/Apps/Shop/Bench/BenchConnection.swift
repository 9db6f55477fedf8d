import ApusHTTP
import NIOCore

/// One HTTP/1.1 connection of the bench: a request, then its answer.
final class BenchConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private static let maxBytes = 4 << 20

    private var input = ByteBuffer()
    private var scanner = HeadScanner()
    private var head = ResponseHead()
    private var decoder: BodyDecoder?
    private var body: [UInt8] = []
    private var waiting: CheckedContinuation<BenchAnswer, any Error>?

    func send(
        _ request: ByteBuffer, on channel: any Channel,
        answering continuation: CheckedContinuation<BenchAnswer, any Error>
    ) {
        guard channel.isActive else { return continuation.resume(throwing: ChannelError.ioOnClosedChannel) }
        waiting = continuation
        channel.writeAndFlush(request, promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var more = unwrapInboundIn(data)
        if input.readableBytes == 0 { input = more } else { input.writeBuffer(&more) }
        do {
            guard input.readableBytes + body.count <= Self.maxBytes else { throw ResponseHead.Garbage() }
            guard try readAnswer() else { return }
            let answer = BenchAnswer(status: head.status, body: exchange(&body, with: []))
            if !head.keepAlive { context.close(promise: nil) }
            (scanner, decoder) = (HeadScanner(), nil)
            head.reset()
            waiting.take()?.resume(returning: answer)
        } catch {
            errorCaught(context: context, error: error)
        }
    }

    /// - Returns: whether it is complete.
    private func readAnswer() throws -> Bool {
        if decoder == nil {
            guard case .complete(let length) = input.withUnsafeReadableBytes({ scanner.scan($0) }),
                let bytes = input.readSlice(length: length)
            else { return false }
            try head.parse(bytes, forHead: false, maxFields: 128)
            decoder = BodyDecoder(head.body)
        }
        while let piece = try decoder?.next(&input) {
            switch piece {
            case .data(let bytes): bytes.withUnsafeReadableBytes { body += $0 }
            case .more: return false
            case .end: return true
            }
        }
        return false
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        waiting.take()?.resume(
            throwing: error is ResponseHead.Garbage ? BenchFailure(description: "the answer is not HTTP/1.1") : error)
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) {
        waiting.take()?.resume(throwing: ChannelError.eof)
    }

    /// From the idle handler before this one.
    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is IdleStateHandler.IdleStateEvent { context.close(promise: nil) }
    }
}
