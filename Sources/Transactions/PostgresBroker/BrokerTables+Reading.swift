import ApusMessaging
import ApusSQL
import Foundation

/// A row of the log: consecutive messages of one partition.
struct LogChunk {
    let partition: Int
    let end: Int
    let time: UnixTime
    let onlyGroup: String?
    let messages: [Message]

    /// Returns nil for a row of `fetch` that has no messages.
    init?(_ row: SQLRow) throws {
        guard let packed = try row.decode("messages", as: [UInt8]?.self) else { return nil }
        (partition, end) = try (row.decode("partition"), row.decode("end_position"))
        (time, onlyGroup, messages) = try (row.decode("time_ms"), row.decode("only_group"), [Message](packed: packed))
    }

    init(_ messages: [Message], partition: Int, end: Int, time: UnixTime) {
        self.messages = messages
        self.partition = partition
        self.end = end
        self.time = time
        onlyGroup = nil
    }

    var positions: Range<Int> { end - messages.count..<end }

    func message(at position: Int) -> Message { messages[position - positions.lowerBound] }

    func isFor(_ group: GroupKey) -> Bool { onlyGroup == nil || onlyGroup == group.name }

    func delivery(at position: Int, attempts: Int) -> Delivery {
        Delivery(
            message: message(at: position), partition: partition, offset: nil, time: Date(unixTime: time),
            attempt: attempts, tag: Delivery.Tag(message: position * MessageLimits.maxPartitions + partition))
    }
}

struct PartitionStatus: Sendable {
    let topic: Topic
    let group: ConsumerGroup?
    let partition: Int
    let progress: PartitionProgress
    let lag: Int
    let consumers: Int
    /// The size of the log from the oldest unfinished message on.
    let bytes: Int
    /// The age of the oldest unfinished message in milliseconds, or 0 if there is none.
    let age: Int
}

extension [PartitionStatus] {
    /// The bytes that a topic has to retain.
    var bytes: Int { Dictionary(map { ($0.partition, $0.bytes) }, uniquingKeysWith: Swift.max).values.reduce(0, +) }
}

extension BrokerTables {
    /// Selects the live processes for `members(in:)`.
    static let members: SQLQuery =
        "SELECT string_agg(process || ',' || groups, ';' ORDER BY process) FROM apus_broker_members WHERE expires_ms > \(now)"

    /// Returns the processes of each group, by `GroupKey.text`. A process appears once, plus once for each consumer.
    static func members(in text: String?) -> [String: [String]] {
        let lists: [[String]] = (text ?? "").split(separator: ";").map { $0.split(separator: ",").map(String.init) }
        return Dictionary(lists.flatMap { list in list.dropFirst().map { ($0, [list[0]]) } }, uniquingKeysWith: +)
    }

    /// Returns the `FROM` item `w (topic, group_name, partition, start, place)`.
    static func table(of items: [(group: GroupKey, partition: Int, start: Int)]) -> SQLQuery {
        let columns: [[String]] = [
            items.map(\.group.topic), items.map(\.group.name), items.map { "\($0.partition)" },
            items.map { "\($0.start)" },
        ]
        let arrays: [SQLQuery] = columns.map { "string_to_array(\($0.joined(separator: ",")), ',')" }
        return """
            unnest(\(arrays[0]), \(arrays[1]), \(arrays[2])::bigint[], \(arrays[3])::bigint[])
                WITH ORDINALITY AS w (topic, group_name, partition, start, place)
            """
    }

    /// Selects the head and the owner of partitions, with up to 256 rows or about 128 KiB of their log from `start` on.
    ///
    /// The column `place` is the index in `items`, counted from 1.
    func fetch(_ items: [(group: GroupKey, partition: Int, start: Int)]) -> SQLQuery {
        let query: SQLQuery = """
            SELECT place, w.partition, head, version, owner, shift, end_position, time_ms, only_group, messages
            FROM \(Self.table(of: items)) \(Self.latest)
            LEFT JOIN LATERAL (SELECT *, first_value(end_bytes - length(messages)) OVER (ORDER BY end_position) AS base
                FROM (SELECT * FROM apus_broker_log WHERE topic = w.topic AND partition = w.partition AND end_position > start
                    ORDER BY end_position LIMIT 256) l) m ON end_bytes - length(messages) < base + 131072
            ORDER BY place, end_position
            """
        // The share of each partition bounds the result, and any number of them may have a large message.
        return query.withoutResultLimit
    }

    /// Joins the partitions `w` of each group of the selected topics `t` to their heads and their progress.
    private static func partitions(where filter: SQLQuery) -> SQLQuery {
        """
        (SELECT t.name AS topic, g.name AS group_name, generate_series(0, partitions - 1) AS partition,
                t.settings AS topic_settings, g.settings AS group_settings
            FROM apus_broker_topics t LEFT JOIN apus_broker_groups g ON g.topic = t.name WHERE \(filter)) w \(latest)
        """
    }

    /// Returns a number that changes with all that `partitionStatuses` returns, except for the ages.
    func statusDigest() async throws -> Int64 {
        let query: SQLQuery = """
            SELECT hashtextextended(concat(
                (SELECT string_agg(concat(w, h.head, ' ', p.version), ' ' ORDER BY w.topic, w.group_name, w.partition)
                    FROM \(Self.partitions(where: "true"))),
                (\(Self.members))
            ), 0) AS digest
            """
        return try await run([query], writes: false)[0][0].decode(at: 0)
    }

    /// Returns the partitions of one topic or of all, by the name of the topic, in the order of groups and partitions.
    func partitionStatuses(of topic: String? = nil) async throws -> [String: [PartitionStatus]] {
        let filter: SQLQuery = topic.map { "t.name = \($0.normalizedName)" } ?? "true"
        let query: SQLQuery = """
            SELECT w.*, head, COALESCE(next_position, head) AS next_position, state, COALESCE(bytes - base, 0) AS bytes,
                COALESCE(\(Self.now) - time_ms, 0) AS age,
                (SELECT COALESCE(sum(count), 0) FROM apus_broker_log WHERE topic = w.topic AND partition = w.partition
                    AND end_position > next_position AND only_group <> w.group_name) AS for_others
            FROM \(Self.partitions(where: filter))
            LEFT JOIN LATERAL (SELECT time_ms, end_bytes - length(messages) AS base FROM apus_broker_log
                WHERE topic = w.topic AND partition = w.partition AND end_position > first_open ORDER BY end_position LIMIT 1) m ON true
            ORDER BY w.group_name, w.partition
            """
        let results: [[SQLRow]] = try await run([query, Self.members], writes: false)
        let members: [String: [String]] = Self.members(in: try results[1][0].decode(at: 0))
        let statuses: [PartitionStatus] = try results[0].map { row in
            let group: ConsumerGroup? = try row.decode("group_settings", as: [UInt8]?.self).map {
                try ConsumerGroup(packed: $0)
            }
            let progress = try PartitionProgress(row)
            let unread: Int =
                try row.decode("head", as: Int.self) - progress.next - row.decode("for_others", as: Int.self)
            let processes: [String] = group.flatMap { members[$0.key.text] } ?? []
            return try PartitionStatus(
                topic: Topic(packed: row.decode("topic_settings")), group: group, partition: row.decode("partition"),
                progress: progress, lag: unread + progress.open.count + progress.parkedCount,
                consumers: processes.count - Set(processes).count, bytes: row.decode("bytes"), age: row.decode("age"))
        }
        return Dictionary(grouping: statuses, by: \.topic.name)
    }
}
