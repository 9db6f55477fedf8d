public import ApusMessaging
import ApusPrimitives
import ApusSQL
import Foundation

extension PostgresBroker {
    public func peek(_ group: ConsumerGroup, limit: Int) async throws -> [Delivery] {
        try MessageLimits.check(credit: limit)
        var found: [Delivery] = []
        for status in try await partitions(of: group) where status.lag > 0 {
            let progress: PartitionProgress = status.progress
            var (start, own): (Int, [Delivery]) = (progress.firstUnfinished(), [])
            while own.count < min(limit, status.lag), Self.fitting(own) == own.count {
                let query: SQLQuery = tables.fetch([(group.key, status.partition, start)])
                let chunks: [LogChunk] = try await tables.run([query], writes: false)[0].compactMap(LogChunk.init)
                for chunk in chunks {
                    own += chunk.unfinished(by: group.key, progress)
                        .map { chunk.delivery(at: $0, attempts: progress.retries[$0]?.attempts ?? 0) }
                }
                guard let end = chunks.last?.end else { break }
                start = progress.firstUnfinished(from: end)
            }
            // The sort is stable, and so keeps the order within a partition.
            found = (found + own).sorted { $0.time < $1.time }
            found = Array(found.prefix(min(limit, Self.fitting(found))))
        }
        return found
    }

    /// Returns how many deliveries at the front fit into a batch.
    private static func fitting(_ deliveries: [Delivery]) -> Int {
        var room: Int = MessageLimits.maxBatchBytes
        return deliveries.prefix { delivery in
            room -= delivery.message.byteCount
            return room >= 0
        }.count
    }

    public func topics() async throws -> [TopicStatus] { Self.status(of: try await tables.partitionStatuses()) }

    static func status(of survey: [String: [PartitionStatus]]) -> [TopicStatus] {
        survey.filter { !Topic.holdsDeadLetters($0.key) }.sorted { $0.key < $1.key }.map { name, statuses in
            let groups: [TopicStatus.Group] = statuses.filter { $0.partition == 0 }.compactMap { first in
                guard let group = first.group, let dead = group.deadLetters else { return nil }
                return TopicStatus.Group(
                    name: group.name, lag: statuses.filter { $0.group == group }.map(\.lag).reduce(0, +),
                    consumers: first.consumers,
                    deadLetters: survey[dead.topic]?.first { $0.group?.name == dead.name }?.lag ?? 0,
                    expired: 0)
            }
            return TopicStatus(name: name, partitions: statuses[0].topic.partitions, groups: groups)
        }
    }

    /// Returns the partitions of a topic, or an empty array if it was not declared.
    func partitionStatuses(of topic: String) async throws -> [PartitionStatus] {
        let statuses: [PartitionStatus]? = try await tables.partitionStatuses(of: topic)[topic]
        known.withLock { $0[topic] = statuses }
        return statuses ?? []
    }

    func partitions(of topic: String) async throws -> [PartitionStatus] {
        let statuses: [PartitionStatus] = try await partitionStatuses(of: topic)
        guard !statuses.isEmpty else { throw MessagingError.unknown(topic: topic) }
        return statuses
    }

    func partitions(of group: ConsumerGroup) async throws -> [PartitionStatus] {
        let statuses: [PartitionStatus] = try await partitions(of: group.topic).filter { $0.group?.name == group.name }
        guard !statuses.isEmpty else { throw MessagingError.unknown(group: group.name, topic: group.topic) }
        return statuses
    }
}
