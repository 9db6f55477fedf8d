public import ApusMessaging
import ApusObservability
import ApusPrimitives
import Foundation
public import Logging
public import ServiceLifecycle

/// A `MessageBroker` on quorum queues of RabbitMQ 3.10 or later. It connects when it is used, and again after a failure.
public struct RabbitMQBroker: MessageBroker, Service {
    /// The connection for everything but publishing, because a resource alarm blocks every connection that publishes.
    let control: RabbitLink
    private let publishing: RabbitLink
    private let window: PublishWindow
    let known: Locked<(catalog: RabbitCatalog, rungs: Set<DelayLadder>, repairs: Outage)>

    /// - Parameters:
    ///   - url: `amqp://user:password@host:5672/vhost` or `amqps://…`, with the query parameters of RabbitMQ's URI
    ///     specification. Up to 32 nodes of a cluster may be listed, separated by commas, and are tried in turn.
    ///     `consumer_timeout` repeats the server's setting, in milliseconds, if that is not 30 minutes.
    ///   - maxPendingBytes: the limit for messages that wait for their confirms.
    /// - Throws: `MessagingError`: `invalid`.
    public init(url: String, maxPendingBytes: Int = 8 << 20, logger: Logger = Logger(label: "apus.rabbitmq")) throws {
        let dialer = try AMQPDialer(AMQPAddress(url), logger: logger.lateBound)
        (control, publishing) = (RabbitLink(dialer), RabbitLink(dialer))
        known = Locked((RabbitCatalog(), [], Outage("update the catalog or its copy", logger: dialer.logger)))
        window = PublishWindow(maxPendingBytes: maxPendingBytes)
    }

    /// Reports the lag as metrics once topics are in use, and closes the connections at a graceful shutdown.
    public func run() async {
        await cancelWhenGracefulShutdown {
            await TopicStatus.meter { try await status(of: known.withLock { $0.catalog }) }
        }
        await close()
    }

    /// Closes the connections. Later calls throw `closed`. Each consumer has its own connection, which ends with it.
    public func close() async {
        await publishing.close()
        await control.close()
    }

    @discardableResult
    public func publish(_ messages: [Message], to topic: String, options: PublishOptions) async throws -> PublishReceipt
    {
        try await messages.tracingPublish(to: topic) { try await send($0, to: topic, options) }
    }

    private func send(_ messages: [Message], to topic: String, _ options: PublishOptions) async throws -> PublishReceipt
    {
        try MessageLimits.check(messages)
        guard options.fencingToken == nil else {
            throw MessagingError(
                .unsupported,
                "RabbitMQ cannot compare fencing tokens: add the message to an Outbox in a fenced transaction")
        }
        let topic = try await lookUp { catalog in
            if let group = options.onlyGroup { _ = try catalog.group(group, of: topic) }
            return try catalog.topic(topic)
        }
        var waves = PublishWaves(mayBeFull: topic.maxBytes != nil)
        let now = Date().unixTime
        for message in messages {
            let route = Topic.route(topic.partition(of: message), only: options.onlyGroup)
            var content = AMQPContent(message, exchange: topic.name, routingKey: route)
            if let due = message.notBefore { try await delay(&content, by: due.unixTime - now) }
            // A delayed message takes another route, so it has no order to keep.
            waves.append(content, key: content.exchange == topic.name ? message.key : nil)
        }
        try await send(waves: waves.all, for: topic.name, options.whenBusy)
        return PublishReceipt(durability: .quorum)
    }

    public func withConsumer<Value: Sendable>(
        of group: ConsumerGroup, credit: Int, _ body: (any MessageConsumer) async throws -> Value
    ) async throws -> Value {
        try MessageLimits.check(credit: credit)
        let catalog = try await readCatalog()
        let (group, topic) = try (catalog.group(group.name, of: group.topic), catalog.topic(group.topic))
        return try await control.dialer.withConnection { connection in
            let consumer = RabbitConsumer(group, credit: credit, broker: self)
            let share = try await PartitionShare(of: consumer, in: topic, on: connection)
            return try await withThrowingDiscardingTaskGroup { tasks in
                tasks.addTask { await consumer.every(.milliseconds(500), share.balance) }
                tasks.addTask { await consumer.every(.milliseconds(DelayLadder.stepMilliseconds), consumer.advance) }
                defer { tasks.cancelAll() }
                return try await body(consumer)
            }
        }
    }

    /// Returns up to 256 dead letters, unless they are being replayed. Other groups are not supported, because
    /// RabbitMQ counts a peek as a delivery.
    public func peek(_ group: ConsumerGroup, limit: Int) async throws -> [Delivery] {
        try MessageLimits.check(credit: limit)
        _ = try await lookUp { try $0.group(group.name, of: group.topic) }
        guard Topic.holdsDeadLetters(group.topic) else {
            throw MessagingError(
                .unsupported, "RabbitMQ counts a peek as a delivery, so only dead letters can be peeked at")
        }
        return try await control.dialer.withConnection { connection in
            let queue = try await connection.withChannel { try await $0.declare(queue: group.queue(0), .existing) }
            guard queue.consumers == 0 else {
                throw MessagingError(.unavailable, "another consumer is reading the dead letters")
            }
            guard queue.messages > 0 else { return [] }
            var (letters, bytes) = ([Delivery](), 0)
            try await connection.read(group.queue(0), prefetch: PartitionShare.prefetch, acks: false) { content in
                letters.append(content.delivery(partition: 0, attempts: 0, number: 0))
                bytes += content.body.count
                return letters.count < min(limit, queue.messages, PartitionShare.prefetch)
                    && bytes + MessageLimits.maxBodyBytes < MessageLimits.maxBatchBytes
            }
            return letters
        }
    }

    func delay(_ content: inout AMQPContent, by milliseconds: Int) async throws {
        for rung in DelayLadder.delay(&content, by: milliseconds) where !known.withLock({ $0.rungs.contains(rung) }) {
            try await control.connection().withChannel(rung.declare)
            known.withLock { _ = $0.rungs.insert(rung) }
        }
    }

    func send(_ contents: [AMQPContent], for exchange: String, isMandatory: Bool = true) async throws {
        try await send(waves: [contents], for: exchange, .wait, isMandatory: isMandatory)
    }

    private func send(
        waves: [[AMQPContent]], for exchange: String, _ whenBusy: PublishOptions.WhenBusy, isMandatory: Bool = true
    ) async throws {
        let channel = try await publishing.channel(for: exchange)
        if whenBusy == .refuse, let alarm = channel.connection.alarm {
            throw MessagingError(.overloaded, "RabbitMQ blocks publishers: \(alarm)")
        }
        let leave = try await window.enter(bytes: waves.joined().reduce(0) { $0 + $1.byteCount }, whenBusy)
        do {
            try await channel.publish(waves, isMandatory: isMandatory, finally: leave)
        } catch let error as MessagingError where error.code == .notFound {
            // The server may have lost the delay queues, so their next use declares them again.
            known.withLock { $0.rungs = [] }
            throw error
        } catch var error as MessagingError where error.code == .conflict && error.message.contains("message size ") {
            // A body beyond the server's `max_message_size` closes the channel, which also fails the other publishers on it.
            let isOwn: Bool = waves.joined().contains { error.message.contains("message size \($0.body.count) ") }
            error.code = isOwn ? .tooLarge : .unavailable
            throw error
        }
    }
}
