extension MessageBroker {
    /// Returns when all of `messages` are synced.
    @discardableResult
    public func publish(_ messages: [Message], to topic: String) async throws -> PublishReceipt {
        try await publish(messages, to: topic, options: PublishOptions())
    }

    /// Returns when `message` is as durable as `options` require.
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

    /// Redelivers the group's current dead letters to that group only, with their IDs and a fresh set of attempts.
    ///
    /// - Returns: the number of replayed messages, which is lower if another caller replays them concurrently.
    /// - Throws: `tooLarge`, after replaying the rest, if another producer's message exceeds `MessageLimits`.
    @discardableResult
    public func replayDeadLetters(of group: ConsumerGroup) async throws -> Int {
        let total = try await status(of: group).deadLetters
        guard total > 0, let source = group.deadLetters else { return 0 }
        return try await withConsumer(of: source, credit: min(total, 256)) { consumer in
            var (count, rejection) = (0, (any Error)?.none)
            while count < total {
                var letters = Array(try await consumer.receive(within: .seconds(10)).prefix(total - count))
                if letters.isEmpty { break }
                count += letters.count
                for index in letters.indices.reversed() {
                    letters[index].message.headers[Message.reasonHeader] = nil
                    do { try MessageLimits.check([letters[index].message]) } catch {
                        rejection = error
                        letters.remove(at: index)
                    }
                }
                try await publish(letters.map(\.message), to: group.topic, options: .init(onlyGroup: group.name))
                try await consumer.settle(letters, .ack)
            }
            if let rejection { throw rejection }
            return count
        }
    }
}

extension MessageConsumer {
    /// Settles all the deliveries with the same verdict.
    public func settle(_ deliveries: [Delivery], _ verdict: Verdict) async throws {
        try await settle(deliveries.map(\.tag), verdict)
    }

    /// Like `receive()`, but returns an empty array if nothing arrives within `limit`.
    public func receive(within limit: Duration) async throws -> [Delivery] {
        try await receive { try await Task.sleep(for: limit) }
    }

    /// Like `receive()`, but returns an empty array if `end` returns first.
    func receive(until end: @escaping @Sendable () async throws -> Void) async throws -> [Delivery] {
        // A `Deadline` is not used, because it would drop deliveries that arrive just as it passes.
        try await withThrowingTaskGroup(of: [Delivery].self) { tasks in
            tasks.addTask { try await receive() }
            tasks.addTask {
                try await end()
                return []
            }
            let first = try await tasks.next() ?? []
            tasks.cancelAll()
            return first + ((try? await tasks.next()) ?? [])
        }
    }
}
