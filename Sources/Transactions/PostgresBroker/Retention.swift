import ApusMessaging
import ApusPrimitives
import Metrics

/// Deletes the messages that all groups have finished, and lets those of a group without consumers expire.
actor Retention {
    /// A round that has left no work.
    private struct Settled {
        let digest: Int64
        let topics: [TopicStatus]
        /// When the next message expires for which no consumer is there.
        let expiry: ContinuousClock.Instant?
    }

    /// The number of rounds that make no query after one that has found no change.
    private static let quietRounds: Int = 2
    /// The maximum number of delete batches for each partition in one round.
    private static let maxBatches: Int = 100

    private let broker: PostgresBroker
    /// For each topic and partition, the position up to which this process has seen the log deleted.
    private var watermarks: [String: [Int: Int]] = [:]
    private var outage: Outage
    private var settled: Settled?
    private var roundsToSkip: Int = 0

    init(broker: PostgresBroker) {
        (self.broker, outage) = (broker, Outage("apply the retention of messages", logger: broker.logger))
    }

    /// Runs one round, and returns the topics' status as it was before the round.
    func apply() async throws -> [TopicStatus] {
        if settled?.expiry.map({ $0 <= .now }) == true { settled = nil }
        if let settled, roundsToSkip > 0 {
            roundsToSkip -= 1
            return settled.topics
        }
        // The digest is read first, so that it cannot cover a change that the statuses lack.
        let digest: Int64 = try await broker.tables.statusDigest()
        if let settled, settled.digest == digest {
            roundsToSkip = Self.quietRounds
            return settled.topics
        }
        settled = nil
        roundsToSkip = 0
        let survey: [String: [PartitionStatus]] = try await broker.tables.partitionStatuses()
        let expiry: ContinuousClock.Instant? = survey.values.joined().compactMap(Self.expiry).min()
        let topics: [TopicStatus] = PostgresBroker.status(of: survey)
        broker.known.withLock { $0 = survey }
        BrokerMetrics.registerRejections()
        do {
            var isTrimmed: Bool = true
            for (name, statuses) in survey.sorted(by: { $0.key < $1.key }) {
                Gauge(label: "apus_messages_stored_bytes", dimensions: [("topic", name)]).record(statuses.bytes)
                if try await !trim(statuses[0].topic, statuses) { isTrimmed = false }
                try await expire(statuses[0].topic, statuses)
            }
            if isTrimmed { settled = Settled(digest: digest, topics: topics, expiry: expiry) }
            outage.end()
        } catch  where !Task.isCancelled {
            outage.note(error)
        }
        return topics
    }

    /// Returns when the oldest message of a partition expires; nil if it never does, or if a consumer sees to that.
    private static func expiry(of status: PartitionStatus) -> ContinuousClock.Instant? {
        guard let maxAge = status.topic.maxAge, status.consumers == 0, status.lag > 0 || status.age > 0 else {
            return nil
        }
        return .now + .milliseconds(maxAge.wholeMilliseconds - status.age)
    }

    /// Deletes the finished messages, and returns false if some are left for the next round.
    private func trim(_ topic: Topic, _ statuses: [PartitionStatus]) async throws -> Bool {
        var isTrimmed: Bool = true
        for partition in 0..<topic.partitions {
            let end: Int =
                statuses.filter { $0.partition == partition }.map { $0.progress.firstUnfinished() }.min() ?? 0
            for _ in 0..<Self.maxBatches {
                let start: Int = watermarks[topic.name]?[partition] ?? 0
                guard start < end else { break }
                let next: Int = try await broker.tables.trim(topic.name, partition: partition, from: start, to: end)
                watermarks[topic.name, default: [:]][partition] = next
            }
            if watermarks[topic.name]?[partition] ?? 0 < end { isTrimmed = false }
        }
        return isTrimmed
    }

    private func expire(_ topic: Topic, _ statuses: [PartitionStatus]) async throws {
        var done: Set<ConsumerGroup> = []
        for status in statuses where status.consumers == 0 && status.age > topic.maxAge?.wholeMilliseconds ?? .max {
            guard let group = status.group, done.insert(group).inserted else { continue }
            // The owner of a partition makes dead letters of the old messages that it reads.
            try await broker.withMember(of: group, credit: 0) { _ in try await Task.sleep(for: .seconds(1)) }
        }
    }
}
