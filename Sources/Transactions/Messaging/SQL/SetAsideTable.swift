import ApusObservability
import ApusSQL
import Foundation
import Logging
import Metrics

/// The messages that have left an outbox without being published.
///
/// A topic has two queues. Messages that wait for a subscriber keep their order, and later ones of the topic queue
/// behind them. Rejected messages, like dead letters, block no others.
struct SetAsideTable: Sendable {
    struct Queue: Hashable, Sendable {
        let topic: String
        var isRejected: Bool = false

        fileprivate var condition: SQLQuery { "is_rejected = \(isRejected ? 1 : 0) AND topic = \(topic)" }
        fileprivate var source: SQLQuery { "FROM apus_outbox_set_aside WHERE \(condition)" }
    }

    /// The label `reason` of the metric.
    enum Reason: String {
        case noSubscriber = "no_subscriber"
        case rejected
        /// The destination failed while a resharding waited for the outbox.
        case resharding
        /// Earlier messages of the topic are set aside.
        case order
    }

    /// `total_bytes` is the running total of a queue's sizes, which gives both its order and its size without a scan.
    static let migration: SQLMigration = SQLMigration(
        "messages", group: "apus-outbox-set-aside",
        statements: [
            """
            CREATE TABLE apus_outbox_set_aside (
                is_rejected BIGINT NOT NULL, topic TEXT NOT NULL, total_bytes BIGINT NOT NULL, stored_at_ms BIGINT NOT NULL,
                message_count BIGINT NOT NULL, lane BLOB NOT NULL, position BIGINT NOT NULL, id BLOB NOT NULL,
                bytes BIGINT NOT NULL, message BLOB NOT NULL, PRIMARY KEY (id, position, lane, topic, is_rejected))
            """,
            "CREATE INDEX apus_outbox_set_aside_in_order ON apus_outbox_set_aside (is_rejected, topic, total_bytes)",
        ])

    let database: any SQLDatabase
    let limits: SetAsideLimits
    let logger: Logger

    private var metrics: any MetricsFactory { ApusObservability.lateBoundMetrics }

    func queues() async throws -> [Queue] {
        try await database.read { connection in
            var queues: [Queue] = []
            for flag in [0, 1] {
                var topic: String = ""
                while let next = try connection.queryValue(
                    "SELECT topic FROM apus_outbox_set_aside WHERE is_rejected = \(flag) AND topic > \(topic) ORDER BY topic LIMIT 1",
                    as: String.self)
                {
                    topic = next
                    queues.append(Queue(topic: topic, isRejected: flag == 1))
                }
            }
            return queues
        }
    }

    /// Appends the rows that are not here yet. The caller deletes the originals afterwards, so a failure loses nothing.
    func add(_ rows: [OutboxBatch.Row], of topic: String, because reason: Reason, error: (any Error)?) async throws {
        guard !rows.isEmpty else { return }
        let queue = Queue(topic: topic, isRejected: reason == .rejected)
        let now: UnixTime = Date().unixTime
        try await database.transaction { connection in
            var total: Int = try Self.totalBytes(of: queue, connection)
            let insertions: [SQLQuery] = rows.map { row in
                total += max(1, row.bytes)
                return """
                    INSERT INTO apus_outbox_set_aside
                        (is_rejected, topic, total_bytes, stored_at_ms, message_count, lane, position, id, bytes, message)
                    VALUES (
                        \(queue.isRejected ? 1 : 0), \(topic), \(total), \(now), \(row.messageCount), \(row.lane),
                        \(row.position), \(row.id), \(row.bytes), \(row.message))
                    ON CONFLICT DO NOTHING
                    """
            }
            try connection.execute(each: insertions)
        }
        let count: Int = rows.reduce(0) { $0 + $1.messageCount }
        Counter(
            label: "apus_outbox_set_aside_total", dimensions: [("topic", topic), ("reason", reason.rawValue)],
            factory: metrics
        ).increment(by: count)
        guard let error else { return }
        logger.warning(
            "set aside messages that cannot be published",
            metadata: [
                "topic": "\(topic)", "messages": "\(count)", "reason": "\(reason.rawValue)", "error": "\(error)",
            ])
    }

    /// Returns the oldest rows after `cursor`, which is 0 or the `last` of an earlier batch.
    func batch(of queue: Queue, after cursor: Int = 0, limit: Int) async throws -> OutboxBatch {
        let query: SQLQuery = OutboxBatch.query(
            from: "apus_outbox_set_aside", where: "\(queue.condition) AND total_bytes > \(cursor)", by: "total_bytes",
            limit: limit)
        return try await OutboxBatch(of: queue.topic, database.read { try $0.query(query) }, limit: limit)
    }

    /// Deletes a batch that was published, except for `rejected` of its messages.
    func remove(_ batch: OutboxBatch, from queue: Queue, rejected: Int = 0) async throws {
        // Match the IDs too: another relay may have emptied the queue, which restarts its running total.
        try await database.execute(
            "DELETE \(queue.source) AND total_bytes <= \(batch.last) AND id IN (\(list: batch.ids))")
        let count: Int = batch.rows.reduce(0) { $0 + $1.messageCount } - rejected
        Counter(label: "apus_outbox_recovered_total", dimensions: [("topic", queue.topic)], factory: metrics).increment(
            by: count)
    }

    /// Deletes the oldest messages until the queue is within the limits, unless they may belong to another version.
    func expire(_ queue: Queue) async throws {
        guard limits != SetAsideLimits(), Outbox.isKnown(topic: queue.topic) else { return }
        while try await database.read({ try excess(of: queue, limit: 1, $0).count > 0 }) {
            let count: Int = try await database.transaction { connection in
                let (count, last) = try excess(of: queue, limit: OutboxBatch.maxRows, connection)
                guard count > 0 else { return 0 }
                let doomed: SQLQuery = "\(queue.source) AND total_bytes <= \(last)"
                let deleted: Int? = try connection.queryValue("SELECT CAST(SUM(message_count) AS BIGINT) \(doomed)")
                try connection.execute("DELETE \(doomed)")
                return deleted ?? 0
            }
            guard count > 0 else { return }
            Counter(label: "apus_outbox_expired_total", dimensions: [("topic", queue.topic)], factory: metrics)
                .increment(by: count)
            logger.warning(
                "deleted set-aside messages that exceed the age or size limit",
                metadata: ["topic": "\(queue.topic)", "messages": "\(count)"])
        }
    }

    /// Returns the number of the oldest rows that are beyond the limits, and the running total of the last one.
    private func excess(of queue: Queue, limit: Int, _ connection: any SQLConnection) throws -> (count: Int, last: Int)
    {
        let firstByte: Int = try Self.totalBytes(of: queue, connection) - (limits.maxBytes ?? .max)
        let oldest: UnixTime = limits.maxAge.map { Date().unixTime - $0.wholeMilliseconds } ?? .min
        let rows: ArraySlice<SQLRow> = try connection.query(
            "SELECT total_bytes, total_bytes - bytes, stored_at_ms \(queue.source) ORDER BY total_bytes LIMIT \(limit)"
        ).prefix { try $0.decode(at: 1, as: Int.self) < firstByte || $0.decode(at: 2, as: Int.self) <= oldest }
        return (rows.count, try rows.last?.decode(at: 0, as: Int.self) ?? 0)
    }

    private static func totalBytes(of queue: Queue, _ connection: any SQLConnection) throws -> Int {
        try connection.queryValue("SELECT total_bytes \(queue.source) ORDER BY total_bytes DESC LIMIT 1", as: Int.self)
            ?? 0
    }
}
