import ApusMessaging
import ApusSQL
import Foundation

extension BrokerTables {
    /// The size at which a row is full. Rows are kept small, since a read that begins within one fetches all of it.
    private static let chunkBytes: Int = 32 << 10
    /// The rows that one statement deletes, or that one transaction moves into the log.
    static let maxBatchRows: Int = 256

    /// Creates a topic, or changes its settings if the number of partitions is the same.
    func declare(_ topic: Topic) -> [SQLQuery] {
        let name: String = topic.name.normalizedName
        return [
            lock(name),
            """
            INSERT INTO apus_broker_heads SELECT \(name), generate_series(0, \(topic.partitions - 1)), 0, 0
            WHERE NOT EXISTS (SELECT FROM apus_broker_topics WHERE name = \(name))
            """,
            """
            INSERT INTO apus_broker_topics AS t VALUES (\(name), \(topic.partitions), \(topic.packed))
            ON CONFLICT (name) DO UPDATE SET settings = excluded.settings WHERE t.partitions = excluded.partitions
            """,
        ]
    }

    /// Creates a group at the head of its topic, or changes its settings.
    func declare(_ group: ConsumerGroup) -> [SQLQuery] {
        [
            lock(group.key.topic),
            """
            INSERT INTO apus_broker_progress SELECT w.*, 0, NULL, 0, head, head, NULL
            FROM (SELECT name AS topic, \(group.key.name)::text AS group_name, generate_series(0, partitions - 1) AS partition
                FROM apus_broker_topics WHERE name = \(group.key.topic)) w \(Self.latest) WHERE version IS NULL
            """,
            """
            INSERT INTO apus_broker_groups VALUES (\(group.key.topic), \(group.key.name), \(group.packed))
            ON CONFLICT (topic, name) DO UPDATE SET settings = excluded.settings
            """,
        ]
    }

    /// Messages that become one row, of the log or of the delayed ones.
    typealias Part = (partition: Int, due: UnixTime, messages: [Message], bytes: Int)

    /// Divides messages by their partitions and due times.
    static func parts(of messages: [Message], in topic: Topic) -> [Part] {
        let now: UnixTime = Date().unixTime
        var parts: [Part] = []
        var lastParts: [[Int]: Int] = [:]
        for var message in messages {
            let due: UnixTime = (message.notBefore.take()?.unixTime).flatMap { $0 > now ? $0 : nil } ?? 0
            let partition: Int = topic.partition(of: message)
            let index: Int =
                lastParts[[partition, due]].flatMap { parts[$0].bytes < Self.chunkBytes ? $0 : nil } ?? parts.count
            if index == parts.count { parts.append((partition, due, [], 0)) }
            lastParts[[partition, due]] = index
            parts[index].messages.append(message)
            parts[index].bytes += message.byteCount
        }
        return parts
    }

    /// Returns the statements of a transaction that takes messages from an outbox. The second returns `is_unchanged`,
    /// which is true unless `topic` is outdated. Each further one returns a row if it has stored the messages of its part.
    func take(_ transfer: OutboxTransfer, as parts: [Part], into topic: Topic, notifies: Bool) -> [SQLQuery] {
        let name: String = topic.name.normalizedName
        let isUnchanged: SQLQuery =
            "(SELECT partitions FROM apus_broker_topics WHERE name = \(name)) = \(topic.partitions)"
        // If the server loses this commit, the messages are back in the outbox. And whatever a consumer commits comes later
        // in the server's log. So nothing has to wait for the disk.
        let removal: SQLQuery = """
            \(transfer.removal(isUnchanged))
            SELECT set_config('apus.transfers', (count(*) > 0)::text, true), set_config('synchronous_commit', 'off', true),
                CASE WHEN count(*) > 0 AND \(notifies ? 1 : 0) = 1 THEN (\(notify(of: name)))::text END, \(isUnchanged) AS is_unchanged
            FROM gone
            """
        let appends: [SQLQuery] = parts.map {
            append(
                "\(chunk($0.messages)) WHERE current_setting('apus.transfers')::boolean", to: name,
                partition: $0.partition)
        }
        return [lock(name), removal] + appends
    }

    /// Returns a statement for each partition and due time of the messages. It returns a row if it has stored them.
    func insert(_ messages: [Message], into topic: Topic, only group: String?) -> [SQLQuery] {
        let name: String = topic.name.normalizedName
        return Self.parts(of: messages, in: topic).map { part in
            let source: SQLQuery = chunk(part.messages, only: group)
            guard part.due > 0 else { return append(source, to: name, partition: part.partition) }
            return """
                INSERT INTO apus_broker_delayed SELECT GREATEST(\(part.due), \(Self.now)),
                    extract(epoch FROM clock_timestamp()) * 1000000, \(name), \(part.partition), * FROM (\(source)) c RETURNING 1
                """
        }
    }

    /// Moves a batch of the delayed messages that are due into the log.
    func releaseDelayed(from start: UnixTime) async throws {
        let query: SQLQuery = """
            SELECT due_ms, id, topic, partition FROM apus_broker_delayed WHERE due_ms BETWEEN \(start) AND \(Self.now)
            ORDER BY due_ms, id LIMIT \(Self.maxBatchRows)
            """
        let rows: [SQLRow] = try await run([query], writes: false)[0]
        guard !rows.isEmpty else { return }
        let moves: [SQLQuery] = try rows.map { row in
            let chunk: SQLQuery = """
                DELETE FROM apus_broker_delayed WHERE due_ms = \(row.values[0]) AND id = \(row.values[1])
                    AND topic = \(row.values[2]) RETURNING only_group, count, messages
                """
            return try append(chunk, to: row.decode("topic"), partition: row.decode("partition"))
        }
        let topics: Set<String> = Set(try rows.map { try $0.decode("topic") })
        try await run(topics.sorted().map(lock) + moves + [notify(of: nil)], writes: true)
    }

    /// Deletes a batch of the log's rows that end within `start + 1...end`, and returns the position to continue from.
    func trim(_ topic: String, partition: Int, from start: Int, to end: Int) async throws -> Int {
        let range: SQLQuery = "topic = \(topic.normalizedName) AND partition = \(partition) AND end_position > \(start)"
        let query: SQLQuery = """
            WITH batch AS (SELECT COALESCE((SELECT end_position FROM apus_broker_log WHERE \(range) AND end_position <= \(end)
                ORDER BY end_position OFFSET \(Self.maxBatchRows - 1) LIMIT 1), \(end)) AS last),
            gone AS (DELETE FROM apus_broker_log WHERE \(range) AND end_position <= (SELECT last FROM batch))
            SELECT last FROM batch
            """
        return try await run([query], writes: true)[0][0].decode(at: 0)
    }
}
