extension MessageBroker {
    /// Returns when all of `messages` are synced.
    @discardableResult
    public func publish(_ messages: [Message], to topic: String) async throws -> PublishReceipt {
        try await publish(messages, to: topic, options: PublishOptions())
    }

    /// Returns when `message` is as safe as `options` ask.
    @discardableResult
    public func publish(
        _ message: Message, to topic: String, options: PublishOptions = PublishOptions()
    ) async throws -> PublishReceipt {
        try await publish([message], to: topic, options: options)
    }

    /// - Throws: `notFound`.
    public func status(of group: ConsumerGroup) async throws -> TopicStatus.Group {
        guard let topic = try await topics().first(where: { $0.name == group.topic }) else {
            throw MessagingError.unknown(topic: group.topic)
        }
        guard let status = topic.groups.first(where: { $0.name == group.name }) else {
            throw MessagingError.unknown(group: group.name, topic: group.topic)
        }
        return status
    }

    /// Gives the dead letters that the group has now back to it alone, with their IDs and all attempts.
    ///
    /// - Returns: how many; fewer if somebody else replays them too.
    @discardableResult
    public func replayDeadLetters(of group: ConsumerGroup) async throws -> Int {
        let total = try await status(of: group).deadLetters
        guard total > 0, let source = group.deadLetters else { return 0 }
        return try await withConsumer(of: source, credit: min(total, 256)) { consumer in
            var count = 0
            while count < total {
                let letters = Array(try await consumer.receive(within: .seconds(10)).prefix(total - count))
                if letters.isEmpty { break }
                var messages = letters.map(\.message)
                for index in messages.indices { messages[index].headers[Message.reasonHeader] = nil }
                try await publish(messages, to: group.topic, options: PublishOptions(onlyGroup: group.name))
                try await consumer.settle(letters, .ack)
                count += letters.count
            }
            return count
        }
    }
}

extension MessageConsumer {
    /// Gives the same verdict on all of them.
    public func settle(_ deliveries: [Delivery], _ verdict: Verdict) async throws {
        try await settle(deliveries.map(\.tag), verdict)
    }

    /// As `receive()`, but empty when nothing came in time.
    public func receive(within limit: Duration) async throws -> [Delivery] {
        // Not a `Deadline`, which would drop deliveries that arrive just as it passes.
        try await withThrowingTaskGroup(of: [Delivery].self) { tasks in
            tasks.addTask { try await receive() }
            tasks.addTask {
                try await Task.sleep(for: limit)
                return []
            }
            let first = try await tasks.next() ?? []
            tasks.cancelAll()
            return first + ((try? await tasks.next()) ?? [])
        }
    }
}
