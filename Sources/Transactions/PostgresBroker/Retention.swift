import ApusMessaging
import ApusPrimitives
import Metrics

/// Deletes the messages that all groups have finished, and lets those of a group without consumers expire.
actor Retention {
    /// The maximum number of delete batches for each partition in one round.
    private static let maxBatches: Int = 100

    private let broker: PostgresBroker
    /// For each topic and partition, the position up to which this process has seen the log deleted.
    private var watermarks: [String: [Int: Int]] = [:]
    private var outage: Outage

    init(broker: PostgresBroker) {
        (self.broker, outage) = (broker, Outage("apply the retention of messages", logger: broker.logger))
    }

    /// Runs one round, and returns the topics' status as it was before the round.
    func apply() async throws -> [TopicStatus] {
        let survey: [String: [PartitionStatus]] = try await broker.tables.partitionStatuses()
        broker.known.withLock { $0 = survey }
        BrokerMetrics.registerRejections()
        do {
            for (name, statuses) in survey.sorted(by: { $0.key < $1.key }) {
                Gauge(label: "apus_messages_stored_bytes", dimensions: [("topic", name)]).record(statuses.bytes)
                try await apply(to: statuses[0].topic, statuses)
            }
            outage.end()
        } catch  where !Task.isCancelled {
            outage.note(error)
        }
        return PostgresBroker.status(of: survey)
    }

    private func apply(to topic: Topic, _ statuses: [PartitionStatus]) async throws {
        for partition in 0..<topic.partitions {
            let end: Int =
                statuses.filter { $0.partition == partition }.map { $0.progress.firstUnfinished() }.min() ?? 0
            for _ in 0..<Self.maxBatches {
                let start: Int = watermarks[topic.name]?[partition] ?? 0
                guard start < end else { break }
                let next: Int = try await broker.tables.trim(topic.name, partition: partition, from: start, to: end)
                watermarks[topic.name, default: [:]][partition] = next
            }
        }
        var done: Set<ConsumerGroup> = []
        for status in statuses where status.consumers == 0 && status.age > topic.maxAge?.wholeMilliseconds ?? .max {
            guard let group = status.group, done.insert(group).inserted else { continue }
            // The owner of a partition makes dead letters of the old messages that it reads.
            try await broker.withMember(of: group, credit: 0) { _ in try await Task.sleep(for: .seconds(1)) }
        }
    }
}
