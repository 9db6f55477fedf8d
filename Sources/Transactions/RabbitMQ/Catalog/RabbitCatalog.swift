import ApusMessaging

/// The declared topics and groups. AMQP cannot list queues, so each declaration is also stored as a message.
struct RabbitCatalog: Sendable {
    private(set) var topics: [String: Topic] = [:]
    /// By topic and name.
    private(set) var groups: [String: [String: ConsumerGroup]] = [:]
    /// The entries in effect, keyed by the topic or group that they declare.
    private var entries: [String: Message] = [:]

    var count: Int { entries.count }
    var isEmpty: Bool { entries.isEmpty }

    static func entry(_ kind: String, _ value: some Packable) -> Message { Message(id: kind, body: value.packed) }

    /// Returns an entry that declares nothing, and that all releases ignore.
    static func marker() -> Message { Message(id: "marker-\(UInt64.random(in: 0 ... .max))", body: []) }

    func topic(_ name: String) throws(MessagingError) -> Topic {
        guard let topic = topics[name] else { throw .unknown(topic: name) }
        return topic
    }

    func group(_ name: String, of topic: String) throws(MessagingError) -> ConsumerGroup {
        guard let group = groups[try self.topic(topic).name]?[name] else { throw .unknown(group: name, topic: topic) }
        return group
    }

    func groups(of topic: String) -> [ConsumerGroup] { groups[topic, default: [:]].values.sorted { $0.name < $1.name } }

    func entries(missingFrom other: RabbitCatalog = RabbitCatalog()) -> [Message] {
        entries.filter { other.entries[$0.key] == nil }.sorted { $0.key < $1.key }.map(\.value)
    }

    func completed(by other: RabbitCatalog) -> RabbitCatalog {
        var catalog: RabbitCatalog = self
        for entry in other.entries(missingFrom: self) { catalog.add(entry) }
        return catalog
    }

    /// Adds an entry. For a topic the first entry wins, and for a group the last. Invalid entries are ignored.
    mutating func add(_ entry: Message) {
        if entry.id == "topic", let topic = try? Topic(packed: entry.body), topics[topic.name] == nil,
            (try? topic.validate()) != nil
        {
            topics[topic.name] = topic
            entries[topic.name] = entry
        }
        guard entry.id == "group", let group = try? ConsumerGroup(packed: entry.body), (try? group.validate()) != nil
        else { return }
        groups[group.topic, default: [:]][group.name] = group
        entries["\(group.topic) \(group.name)"] = entry
        guard let replay = group.deadLetters, topics[replay.topic] == nil else { return }
        topics[replay.topic] = group.deadLetterTopic
        groups[replay.topic, default: [:]].merge([replay.name: replay]) { declared, _ in declared }
    }
}
