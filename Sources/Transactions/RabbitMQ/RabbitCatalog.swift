import ApusMessaging

/// The declared topics and groups. AMQP cannot list queues, so each declaration is also a message in a stream.
struct RabbitCatalog: Sendable {
    /// Of the stream, and of an exchange that is there once the stream is not empty.
    static let name = "apus:catalog"
    private static let offsetHeader = "x-stream-offset"

    private(set) var topics: [String: Topic] = [:]
    /// By topic and name.
    private(set) var groups: [String: [String: ConsumerGroup]] = [:]

    init() {}

    /// Publishes nothing, so that consumers can start during an alarm.
    init(reading connection: AMQPConnection) async throws {
        do {
            try await connection.withChannel { try await $0.declare(exchange: Self.name, type: "fanout", .existing) }
        } catch let error as MessagingError where error.code == .notFound {
            return
        }
        var last = 0
        try await connection.read(Self.name, prefetch: 1000, [Self.offsetHeader: "last"]) {
            last = $0.headers[Self.offsetHeader]?.integer ?? 0
            return false
        }
        try await connection.read(Self.name, prefetch: 1000, [Self.offsetHeader: "first"]) {
            add($0)
            return $0.headers[Self.offsetHeader]?.integer ?? last < last
        }
    }

    static func entry(_ kind: String, _ value: some Packable) -> AMQPContent {
        AMQPContent(Message(id: kind, body: value.packed), exchange: "", routingKey: name)
    }

    func topic(_ name: String) throws(MessagingError) -> Topic {
        guard let topic = topics[name] else { throw .unknown(topic: name) }
        return topic
    }

    func group(_ name: String, of topic: String) throws(MessagingError) -> ConsumerGroup {
        guard let group = groups[try self.topic(topic).name]?[name] else { throw .unknown(group: name, topic: topic) }
        return group
    }

    /// A topic's first entry counts, a group's last.
    private mutating func add(_ entry: AMQPContent) {
        if entry.id == "topic", let topic = try? Topic(packed: entry.body), topics[topic.name] == nil,
            (try? topic.validate()) != nil
        {
            topics[topic.name] = topic
        }
        guard entry.id == "group", let group = try? ConsumerGroup(packed: entry.body), (try? group.validate()) != nil
        else { return }
        groups[group.topic, default: [:]][group.name] = group
        guard let replay = group.deadLetters, topics[replay.topic] == nil else { return }
        (topics[replay.topic], groups[replay.topic]) = (group.deadLetterTopic, [replay.name: replay])
    }
}
