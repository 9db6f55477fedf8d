import ApusMessaging

/// A copy of the catalog in a quorum queue, which unlike the stream can be read through every node.
///
/// The queue holds one marker and the entries in effect. Its single active consumer serves as a lock. The holder reads up to a
/// marker of its own, publishes the entries again and acknowledges the old ones, which lets the queue truncate its log.
struct CatalogCopy: Sendable {
    private static let name: String = "apus:catalog:copy"
    /// The prefetch. It must cover the whole queue, because the lock's holder leaves all messages unacknowledged.
    private static let maxMessages: Int = 20_000

    let broker: RabbitMQBroker
    let connection: AMQPConnection

    /// Compares the numbers of entries, without taking the lock. A false positive costs only an update.
    func seemsToDiffer(from catalog: RabbitCatalog) async throws -> Bool {
        guard let queue = try await connection.ifFound({ try await $0.declare(queue: Self.name, .existing) }) else {
            return !catalog.isEmpty
        }
        // The message count is not usable while a consumer holds the lock.
        if queue.consumers > 0 { return catalog.isEmpty }
        return max(0, queue.messages - 1) != catalog.count
    }

    /// Replaces the copy by the result of `change`, and returns that. It creates the queue if necessary.
    func update(_ change: (RabbitCatalog) -> RabbitCatalog) async throws -> RabbitCatalog {
        let end: Message = RabbitCatalog.marker()
        var catalog: RabbitCatalog = RabbitCatalog()
        var holder: AMQPChannel?
        var count: Int = 0
        try await connection.read(Self.name, prefetch: Self.maxMessages, acks: false) { channel in
            holder = channel
            // A consumer learns that it has become active only from a delivery, so the queue must not be empty.
            if try await channel.declare(queue: Self.name, .durable, .orderedQueue(deadLettersTo: nil)).messages == 0 {
                try await broker.send([RabbitCatalog.marker()], toQueue: Self.name)
            }
        } visit: { content in
            count += 1
            if count == 1 { try await broker.send([end], toQueue: Self.name) }
            guard content.id == end.id else {
                catalog.add(Message(id: content.id, body: content.body))
                return true
            }
            catalog = change(catalog)
            try await broker.send(catalog.entries(), toQueue: Self.name)
            // The marker stays, for the next consumer.
            holder?.ack(through: count - 1)
            return false
        }
        return catalog
    }
}
