import ApusMessaging

/// A topic is a direct exchange whose routing keys are its partitions; a group has a quorum queue for each.
extension AMQPChannel {
    func declare(_ topic: Topic, _ life: Life = .durable) async throws {
        try await declare(exchange: topic.otherKeys, type: "fanout", life)
        try await declare(exchange: topic.name, type: "direct", life, alternate: topic.otherKeys)
    }

    func declare(_ group: ConsumerGroup, of topic: Topic) async throws {
        var arguments = AMQPTable.orderedQueue(deadLettersTo: group.deadLetters?.topic)
        if let dead = group.deadLetterTopic, let replay = group.deadLetters {
            try await declare(dead)
            try await declare(replay, of: dead)
        }
        arguments["x-message-ttl"] = topic.maxAge.map { .integer($0.wholeMilliseconds) }
        arguments["x-max-length-bytes"] = topic.maxBytes.map { .integer(max(1, $0 / topic.partitions)) }
        for partition in 0..<topic.partitions { try await declare(queue: group.queue(partition), .durable, arguments) }
        try await bind(group, to: topic)
    }

    func bind(_ group: ConsumerGroup, to topic: Topic) async throws {
        for partition in 0..<topic.partitions {
            for only in [nil, group.name] {
                try await bind(group.queue(partition), to: topic.name, key: Topic.route(partition, only: only))
            }
        }
        try await bind(group.queue(0), to: topic.otherKeys)
    }

    /// Declares a queue that holds no messages, and returns the number of its consumers.
    ///
    /// It is a quorum queue because RabbitMQ 4.3 forbids shared transient queues, and a durable classic one is lost with its node.
    func consumerCount(at queue: String) async throws -> Int {
        try await declare(queue: queue, .durable, .quorumQueue(deadLettersTo: nil)).consumers
    }
}

extension Topic {
    /// The alternate exchange, which sends messages with any other routing key to partition 0.
    var otherKeys: String { "\(name)::other-keys" }

    static func route(_ partition: Int, only group: String?) -> String {
        group.map { "\($0):\(partition)" } ?? String(partition)
    }
}

extension ConsumerGroup {
    var membersQueue: String { "\(topic):\(name):consumers" }

    func queue(_ partition: Int) -> String { "\(topic):\(name):\(partition)" }
}

extension AMQPTable {
    static func quorumQueue(deadLettersTo exchange: String?) -> AMQPTable {
        var arguments: AMQPTable = ["x-queue-type": "quorum", "x-overflow": "reject-publish"]
        guard let exchange else { return arguments }
        arguments["x-dead-letter-exchange"] = .text(exchange.normalizedName)
        arguments["x-dead-letter-strategy"] = "at-least-once"
        return arguments
    }

    /// Returns the arguments of a quorum queue that delivers to one consumer at a time, and in order.
    static func orderedQueue(deadLettersTo exchange: String?) -> AMQPTable {
        var arguments: AMQPTable = quorumQueue(deadLettersTo: exchange)
        arguments["x-single-active-consumer"] = .flag(true)
        // The consumer counts attempts itself. Setting any limit makes a returned message keep its position.
        arguments["x-delivery-limit"] = .integer(Int(Int32.max))
        return arguments
    }
}
