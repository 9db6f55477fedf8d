extension MessageBroker {
    /// The maximum number of a group's oldest dead letters that can be listed and selected. It is RabbitMQ's prefetch.
    package static var maxListedDeadLetters: Int { 256 }

    package func deadLetters(of group: ConsumerGroup) async throws -> [Delivery] {
        guard let source = group.deadLetters else { return [] }
        return try await peek(source, limit: Self.maxListedDeadLetters)
    }

    /// Deletes the dead letters that the group has now, and returns their number.
    package func discardDeadLetters(of group: ConsumerGroup) async throws -> Int {
        let total: Int = try await status(of: group).deadLetters
        return try await takeDeadLetters(of: group, count: total, where: { _ in true }, { _ in })
    }

    /// Deletes one of `deadLetters(of:)`. If `replays` is true, it is first published again for this group only.
    ///
    /// - Returns: false if there is none with this ID.
    package func removeDeadLetter(id: String, of group: ConsumerGroup, replays: Bool) async throws -> Bool {
        let letters: [Message] = try await deadLetters(of: group).map(\.message)
        guard let source = group.deadLetters, let target = letters.first(where: { $0.id == id }) else { return false }
        func isRelated(_ letter: Message) -> Bool { letter.id == id || (letter.key != nil && letter.key == target.key) }
        // A letter is delivered only after earlier ones with its key, so all others with that key are requeued too.
        let related: [Message] = letters.filter(isRelated)
        var isFound: Bool = false
        _ = try await takeDeadLetters(of: group, count: related[0].id == id ? 1 : related.count, where: isRelated) {
            var letter: Message = $0
            guard letter.id == id else {
                try await publish(letter, to: source.topic)
                return
            }
            letter.headers[Message.reasonHeader] = nil
            if replays { try await publish(letter, to: group.topic, options: PublishOptions(onlyGroup: group.name)) }
            isFound = true
        }
        return isFound
    }

    /// Acknowledges up to `count` letters after `body` has returned for them. The others stay where they are.
    private func takeDeadLetters(
        of group: ConsumerGroup, count: Int, where isWanted: (Message) -> Bool, _ body: (Message) async throws -> Void
    ) async throws -> Int {
        guard count > 0, let source = group.deadLetters else { return 0 }
        return try await withConsumer(of: source, credit: MessageLimits.maxCredit) { consumer in
            var taken: Int = 0
            while taken < count {
                let received: [Delivery] = try await consumer.receive(within: .seconds(10))
                if received.isEmpty { break }
                let wanted: [Delivery] = Array(received.filter { isWanted($0.message) }.prefix(count - taken))
                for letter in wanted { try await body(letter.message) }
                try await consumer.settle(wanted, .ack)
                taken += wanted.count
            }
            return taken
        }
    }
}
