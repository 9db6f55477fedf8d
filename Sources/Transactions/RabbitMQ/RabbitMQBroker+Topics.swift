public import ApusMessaging
import ApusPrimitives
import ApusResilience

extension RabbitMQBroker {
    private static let maxRounds = 20
    private static let catalogTimeout = Duration.seconds(30)

    /// A queue's arguments are fixed, so a topic's retention is too: `conflict`.
    public func declare(_ topic: Topic) async throws {
        try topic.validate()
        try await control.connection().withChannel { try await $0.declare(topic) }
        let declared = try await enter(RabbitCatalog.entry("topic", topic)) { $0.topics[topic.name] }
        try topic.checkPartitions(against: declared)
        guard try declared == Topic(packed: topic.packed) else {
            throw MessagingError(
                .conflict, "the topic '\(topic.name)' has another retention, which RabbitMQ cannot change")
        }
    }

    /// Members take up changed settings when they join again.
    public func declare(_ group: ConsumerGroup) async throws {
        try group.validate()
        try control.dialer.address.check(holding: max(group.ackTimeout, group.retry.maxDelay))
        let topic = try await readCatalog().topic(group.topic)
        try await control.connection().withChannel { try await $0.declare(group, of: topic) }
        // Durations are stored in whole nanoseconds.
        let stored = try ConsumerGroup(packed: group.packed)
        _ = try await enter(RabbitCatalog.entry("group", group)) {
            $0.groups[group.topic]?[group.name] == stored ? true : nil
        }
    }

    public func topics() async throws -> [TopicStatus] { try await status(of: readCatalog()) }

    func status(of catalog: RabbitCatalog) async throws -> [TopicStatus] {
        var topics: [TopicStatus] = []
        for (name, topic) in catalog.topics.sorted(by: { $0.key < $1.key }) where !Topic.holdsDeadLetters(name) {
            var groups: [TopicStatus.Group] = []
            for (_, group) in catalog.groups[name, default: [:]].sorted(by: { $0.key < $1.key }) {
                do {
                    groups.append(try await status(of: group, partitions: topic.partitions))
                } catch let error as MessagingError where error.code == .notFound {
                    // An operator has deleted its queues.
                }
            }
            topics.append(TopicStatus(name: name, partitions: topic.partitions, groups: groups))
        }
        return topics
    }

    func readCatalog() async throws -> RabbitCatalog {
        let connection = try await control.connection()
        do {
            let deadline = Deadline(after: Self.catalogTimeout, from: TimeSource.continuous.now())
            let catalog = try await deadline.run { try await RabbitCatalog(reading: connection) }
            known.withLock { $0.catalog = catalog }
            return catalog
        } catch let error as MessagingError where error.code == .permissionDenied {
            throw error
        } catch {
            // After a restart, a stream takes a moment to come back.
            try Task.checkCancellation()
            throw MessagingError(.unavailable, "cannot read the stream \(RabbitCatalog.name): \(error)", cause: error)
        }
    }

    /// In the catalog as last read, else in the current one.
    func lookUp<Value>(_ find: (RabbitCatalog) throws -> Value) async throws -> Value {
        if let value = try? find(known.withLock { $0.catalog }) { return value }
        return try find(await readCatalog())
    }

    private func status(of group: ConsumerGroup, partitions: Int) async throws -> TopicStatus.Group {
        try await control.connection().withChannel { channel in
            var status = TopicStatus.Group(name: group.name, lag: 0, consumers: 0, deadLetters: 0, expired: 0)
            for partition in 0..<partitions {
                status.lag += try await channel.declare(queue: group.queue(partition), .existing).messages
            }
            if let dead = group.deadLetters {
                status.deadLetters = try await channel.declare(queue: dead.queue(0), .existing).messages
            }
            status.consumers = try await channel.presence(at: group.membersQueue)
            return status
        }
    }

    /// Writes `entry` until readers find it. They stop at the first entry of the stream's last chunk, so one that shared a
    /// chunk with another takes a second round.
    private func enter<Value>(_ entry: AMQPContent, until find: (RabbitCatalog) -> Value?) async throws -> Value {
        for round in 0..<Self.maxRounds {
            if let value = find(try await readCatalog()) { return value }
            try await Task.sleep(for: .milliseconds(Int.random(in: 0...50 * round)))
            try await control.connection().withChannel { channel in
                try await channel.declare(queue: RabbitCatalog.name, .durable, ["x-queue-type": "stream"])
                try await send([entry], for: RabbitCatalog.name)
                try await channel.declare(exchange: RabbitCatalog.name, type: "fanout")
            }
        }
        throw MessagingError(.unavailable, "others keep declaring it with different settings")
    }
}
