import ApusPrimitives
import ApusResilience
import NIOCore

/// Reads the replies of a connection, hands each to its caller, and closes the connection when one is overdue.
final class ReplyHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let connection: RedisConnection
    private var decoder: RESPDecoder
    private var unread: ByteBuffer?
    private var current: CallQueue.Call?
    private var replies: [RedisValue] = []
    private var watchdog: RepeatedTask?

    init(_ connection: RedisConnection, maxReplyBytes: Int) {
        (self.connection, decoder) = (connection, RESPDecoder(maxBytes: maxReplyBytes))
    }

    func handlerAdded(context: ChannelHandlerContext) {
        watchdog = context.eventLoop.scheduleRepeatedTask(initialDelay: .milliseconds(100), delay: .milliseconds(100)) {
            [connection] _ in
            let (deadline, isRetired) = connection.queue.withLock { ($0.oldest?.deadline, $0.isRetired) }
            if isRetired, deadline == nil { return connection.close() }
            guard let deadline, TimeSource.continuous.now() >= deadline else { return }
            connection.fail(RedisError(.timeout, "\(connection.endpoint) does not respond", retry: .after(.zero)))
        }
    }

    func handlerRemoved(context: ChannelHandlerContext) { watchdog?.cancel() }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var input = Self.unwrapInboundIn(data)
        if var earlier = unread.take() {
            earlier.writeBuffer(&input)
            input = earlier
        }
        do {
            let taken = try input.withUnsafeReadableBytes { bytes in
                var position = 0
                while let (value, isPush) = try decoder.next(in: bytes, at: &position) {
                    try receive(value, isPush: isPush)
                }
                return position
            }
            input.moveReaderIndex(forwardBy: taken)
            guard input.readableBytes > 0 else { return }
            if taken > 0 { input.discardReadBytes() }
            unread = input
        } catch {
            errorCaught(context: context, error: error)
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        connection.fail(.unavailable("\(connection.endpoint) has closed the connection"))
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        guard var error = error as? RedisError else {
            return connection.fail(.unavailable("\(connection.endpoint): \(ErrorText.reason(error))"))
        }
        error.message = "\(connection.endpoint): \(error.message)"
        connection.fail(error)
    }

    private func receive(_ value: consuming RedisValue, isPush: Bool) throws(RedisError) {
        if isPush || connection.listener != nil {
            let kind = (try? value[0].text()) ?? ""
            // RESP2 has no pushes: there a message is an array on a connection that does nothing else.
            if isPush ? !kind.hasSuffix("subscribe") : kind.hasSuffix("message") {
                if let listener = connection.listener, case .array(let push) = value { try listener(push) }
                return
            }
        }
        if current == nil { current = connection.queue.withLock { $0.oldest } }
        guard let count = current?.count else {
            // A server that rejects a client sends the reason unprompted.
            throw .unexpected(try value.get(), wanted: "no reply")
        }
        if replies.isEmpty { replies.reserveCapacity(count) }
        replies.append(value)
        guard replies.count == count else { return }
        let done = exchange(&current, with: connection.queue.withLock { $0.finishOldest() })
        done?.waiter.resume(.success(exchange(&replies, with: [])))
    }
}
