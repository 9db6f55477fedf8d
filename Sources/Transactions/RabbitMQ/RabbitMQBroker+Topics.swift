public import ApusMessaging
import ApusPrimitives
import ApusResilience

extension RabbitMQBroker {
    /// Creates the topic. A different retention throws `conflict`, because a queue's arguments cannot change.
    public func declare(_ topic: Topic) async throws {
        try topic.validate()
        try await restoreExchanges(of: topic)
        try await control.connection().withChannel { try await $0.declare(topic) }
        let declared = try await enter(RabbitCatalog.entry("topic", topic)) { $0.topics[topic.name] }
        try topic.checkPartitions(against: declared)
        guard try declared == Topic(packed: topic.packed) else {
            throw MessagingError(
                .conflict, "the topic '\(topic.name)' has another retention, which RabbitMQ cannot change")
        }
    }

    /// Creates the group or changes its settings. Members use changed settings once they join again.
    public func declare(_ group: ConsumerGroup) async throws {
        try group.validate()
        try control.dialer.address.check(holding: max(group.ackTimeout, group.retry.maxDelay))
        let topic = try await readCatalog().topic(group.topic)
        try await restoreExchanges(of: topic)
        try await control.connection().withChannel { try await $0.declare(group, of: topic) }
        // The delay queues may have been deleted too; their next use declares them again.
        known.withLock { $0.rungs = [] }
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
            for group in catalog.groups(of: name) {
                do {
                    groups.append(try await status(of: group, partitions: topic.partitions))
                } catch let error as MessagingError where error.code == .notFound {
                    // An operator has deleted the group's queues, so it is left out.
                }
            }
            topics.append(TopicStatus(name: name, partitions: topic.partitions, groups: groups))
        }
        return topics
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
            status.consumers = try await channel.consumerCount(at: group.membersQueue)
            return status
        }
    }

    /// Creates missing exchanges and binds all groups again, since bindings are deleted with their exchange.
    private func restoreExchanges(of topic: Topic) async throws {
        let connection: AMQPConnection = try await control.connection()
        let found: Void? = try await connection.ifFound { try await $0.declare(topic, .existing) }
        guard found == nil else { return }
        let catalog: RabbitCatalog = try await readCatalog()
        let declared: Topic = catalog.topics[topic.name] ?? topic
        try await connection.withChannel { try await $0.declare(declared) }
        for group in catalog.groups(of: topic.name) {
            // A group whose queues were deleted stays retired.
            try await connection.ifFound { try await $0.bind(group, to: declared) }
        }
    }
}
