import ApusChannels
import ApusMessaging
import ApusPrimitives
import DequeModule
import NIOCore

/// Tracks the replies, confirms and partial messages that a channel awaits. It is confined to its event loop.
final class AMQPChannelState {
    /// Messages that were published together.
    final class Batch {
        let done: (MessagingError?) -> Void
        var waiting = 0
        var failure: MessagingError?

        init(done: @escaping (MessagingError?) -> Void) { self.done = done }
    }

    let failure: Locked<MessagingError?>
    var replies: Deque<Waiter<ByteBuffer>> = []
    private let onEvent: AMQPChannel.Listener
    private var unconfirmed: [Int: (id: String, batch: Batch)] = [:]
    /// The errors of returned messages, by ID. They are kept until the confirm, which follows the return.
    private var returned: [String: [MessagingError]] = [:]
    private var published = 0
    private var confirmedThrough = 0
    private var incoming = AMQPContent()
    private var incomingBytes = 0
    /// The delivery tag of the incoming message; nil if the server is returning that message.
    private var incomingTag: Int?

    init(failure: Locked<MessagingError?>, onEvent: @escaping AMQPChannel.Listener) {
        (self.failure, self.onEvent) = (failure, onEvent)
    }

    func expectConfirm(of id: String, in batch: Batch) {
        published += 1
        batch.waiting += 1
        unconfirmed[published] = (id, batch)
    }

    func receive(_ frame: inout AMQPFrame, from handler: AMQPHandler) throws {
        switch frame.kind {
        case .method: return try receive(method: &frame.payload, on: frame.channel, from: handler)
        case .heartbeat: return
        case .header: incomingBytes = try incoming.read(header: &frame.payload)
        case .body: incoming.body += frame.payload.readableBytesView
        }
        guard incoming.body.count >= incomingBytes else { return }
        let content = exchange(&incoming, with: AMQPContent())
        if let incomingTag { return onEvent(.success((incomingTag, content))) }
        let rejection = MessagingError(
            .notFound,
            "no group of '\(content.exchange)' gets the message, and RabbitMQ would drop it; declare one first")
        returned[content.id, default: []].append(rejection)
    }

    func end(_ error: MessagingError) {
        failure.withLock { $0 = $0 ?? error }
        while let waiter = replies.popFirst() { waiter.answer(.failure(error)) }
        var doubt = error
        doubt.mayHaveHappened = true
        confirm(published, andEarlier: true, doubt)
        onEvent(.failure(error))
    }

    private func receive(method payload: inout ByteBuffer, on number: UInt16, from handler: AMQPHandler) throws {
        let method = AMQPMethod(rawValue: try payload.number(UInt32.self))
        switch method {
        case .deliver:
            try payload.text()
            incomingTag = try payload.number(UInt64.self)
            try payload.number(UInt8.self)
            incoming.exchange = try payload.text()
        case .returned:
            _ = try AMQPHandler.readError(in: &payload)
            (incomingTag, incoming.exchange) = (nil, try payload.text())
        case .ack, .nack:
            let full = MessagingError(
                .full, "RabbitMQ rejected the message: a group has the topic's maxBytes, or its queue is down",
                mayHaveHappened: true)
            try confirm(
                payload.number(UInt64.self), andEarlier: payload.number(UInt8.self) & 1 != 0,
                method == .ack ? nil : full)
        case .cancel:
            let reason: String = "RabbitMQ cancelled the consumer: its queue is gone, or it exceeded consumer_timeout"
            onEvent(.failure(MessagingError(.unavailable, reason)))
        case .closeChannel:
            // If both sides close simultaneously, the channel number stays in use until our close is acknowledged too.
            if failure.withLock({ $0 == nil }) { handler.channels[number] = nil }
            handler.send { $0.write(.closeChannelOK, [], on: number) }
            end(try AMQPHandler.readError(in: &payload))
        case .closeChannelOK:
            handler.channels[number] = nil
            end(AMQPChannel.closed)
        case .openChannelOK: break
        default: replies.popFirst()?.answer(.success(payload))
        }
    }

    private func confirm(_ tag: Int, andEarlier: Bool, _ failure: MessagingError?) {
        for tag in stride(from: andEarlier ? confirmedThrough + 1 : tag, through: min(tag, published), by: 1) {
            guard let (id, batch) = unconfirmed.removeValue(forKey: tag) else { continue }
            let rejection = returned[id]?.popLast()
            if returned[id]?.isEmpty == true { returned[id] = nil }
            (batch.failure, batch.waiting) = (batch.failure ?? rejection ?? failure, batch.waiting - 1)
            if batch.waiting == 0 { batch.done(batch.failure) }
        }
        while confirmedThrough < published, unconfirmed[confirmedThrough + 1] == nil { confirmedThrough += 1 }
    }
}
