import Metrics

/// A topic and its groups at one moment.
public struct TopicStatus: Hashable, Codable, Sendable {
    public struct Group: Hashable, Codable, Sendable {
        public var name: String
        /// The number of unfinished messages. RabbitMQ leaves out those that it has sent to a consumer.
        public var lag: Int
        public var consumers: Int
        /// The number of dead letters that wait for a replay.
        public var deadLetters: Int
        /// The messages that a stored log records as dropped before the group had finished them. It no longer grows.
        public var expired: Int

        public init(name: String, lag: Int, consumers: Int, deadLetters: Int, expired: Int) {
            (self.name, self.lag, self.consumers) = (name, lag, consumers)
            (self.deadLetters, self.expired) = (deadLetters, expired)
        }
    }

    public var name: String
    public var partitions: Int
    /// Sorted by name.
    public var groups: [Group]

    public init(name: String, partitions: Int, groups: [Group]) {
        (self.name, self.partitions, self.groups) = (name, partitions, groups)
    }

    /// Keeps the gauges current until the task is cancelled.
    package static func meter(_ topics: @Sendable () async throws -> [TopicStatus]) async {
        while !Task.isCancelled {
            for topic in (try? await topics()) ?? [] { topic.recordMetrics() }
            try? await Task.sleep(for: .seconds(5))
        }
    }

    private func recordMetrics() {
        for group in groups {
            let labels = [("topic", name), ("group", group.name)]
            Gauge(label: "apus_messages_lag", dimensions: labels).record(group.lag)
            Gauge(label: "apus_messages_consumers", dimensions: labels).record(group.consumers)
            Gauge(label: "apus_messages_dead_letters", dimensions: labels).record(group.deadLetters)
        }
    }
}
