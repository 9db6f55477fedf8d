import ApusPrimitives
import ApusResilience
import NIOCore

/// Reads the frames of a connection, hands each to its caller, and closes the connection when the node is silent.
final class CQLFrameHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let connection: CassandraConnection
    private let maxReplyBytes: Int
    private let probe: @Sendable () -> Void
    private var unread: ByteBuffer?
    private var watchdog: RepeatedTask?

    /// - Parameter probe: starts to check on another connection whether the node is alive.
    init(_ connection: CassandraConnection, maxReplyBytes: Int, probe: @escaping @Sendable () -> Void) {
        (self.connection, self.maxReplyBytes) = (connection, maxReplyBytes)
        self.probe = probe
    }

    func handlerAdded(context: ChannelHandlerContext) {
        watchdog = context.eventLoop.scheduleRepeatedTask(initialDelay: .milliseconds(100), delay: .milliseconds(100)) {
            [connection, probe] _ in
            let now = TimeSource.continuous.now()
            switch connection.streams.withLock({ $0.check(at: now) }) {
            case .fine: break
            case .asking: connection.flush()
            case .probing: probe()
            case .silent: connection.fail(.unreachable("\(connection.endpoint) does not respond"))
            case .clogged: connection.fail(.unreachable("\(connection.endpoint) leaves requests unanswered"))
            }
        }
    }

    func handlerRemoved(context: ChannelHandlerContext) { watchdog?.cancel() }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var input = Self.unwrapInboundIn(data)
        if var earlier = unread.take() {
            earlier.writeBuffer(&input)
            input = earlier
        }
        let now = TimeSource.continuous.now()
        connection.streams.withLock { $0.recordActivity(at: now) }
        do {
            while let (stream, frame) = try CQLFrame.take(from: &input, maxBytes: maxReplyBytes) {
                try receive(frame, on: stream)
            }
            guard input.readableBytes > 0 else { return }
            input.discardReadBytes()
            unread = input
        } catch {
            connection.fail(
                CassandraError(error.code, "\(connection.endpoint): \(error.message)", retry: CassandraError.soon))
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        connection.fail(.unreachable("\(connection.endpoint) has closed the connection"))
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        connection.fail(.unreachable("\(connection.endpoint): \(ErrorText.reason(error))"))
    }

    private func receive(_ frame: CQLFrame, on stream: Int16) throws(CassandraError) {
        guard stream >= 0 else {
            if case .event(let isOfSchema) = try CQLResponse(frame) { connection.listener?(isOfSchema) }
            return
        }
        let waiter = try connection.streams.withLock { streams throws(CassandraError) in try streams.finish(stream) }
        waiter?.answer(.success(frame))
    }
}
