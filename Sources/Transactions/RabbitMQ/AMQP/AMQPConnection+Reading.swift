import ApusChannels
import ApusMessaging
import ApusPrimitives

extension AMQPConnection {
    /// Hands a queue's messages to `visit` in order, until that returns false.
    ///
    /// - Parameters:
    ///   - acks: false leaves them in the queue, and gets no more than `prefetch`.
    ///   - prepare: runs on the channel before the first.
    func read(
        _ queue: String, prefetch: Int, acks: Bool = true, _ arguments: AMQPTable = [:],
        prepare: (AMQPChannel) async throws -> Void = { _ in }, visit: (AMQPContent) async throws -> Bool
    ) async throws {
        let events = Channel<Result<(tag: Int, content: AMQPContent), MessagingError>>(capacity: prefetch + 1)
        try await withChannel { event in
            // Closing tells the reader of a server that ignores the prefetch.
            if !events.trySend(event).isSent { events.close() }
        } _: { channel in
            try await prepare(channel)
            try await channel.consume(queue, prefetch: prefetch, arguments)
            while let (tag, content) = try await events.receive()?.get() {
                guard try await visit(content) else { return }
                if acks { channel.ack(tag) }
            }
            throw AMQPChannel.closed
        }
    }
}
