import ApusMessaging
import ApusPostgres
import ApusSQL

/// The broker's tables, as one process uses them.
///
/// No statement may slow down while an old snapshot keeps dead rows from being vacuumed. So the primary key of a
/// changing row ends in a growing number and is read from the highest, and scans for deletion start at a watermark.
struct BrokerTables: Sendable {
    private static let migration = SQLMigration(
        "create", group: "apus_broker",
        statements: [
            "CREATE TABLE apus_broker_topics (name TEXT PRIMARY KEY, partitions INTEGER NOT NULL, settings BLOB NOT NULL)",
            "CREATE TABLE apus_broker_groups (topic TEXT, name TEXT, settings BLOB NOT NULL, PRIMARY KEY (topic, name))",
            """
            CREATE TABLE apus_broker_heads (topic TEXT, partition INTEGER, head INTEGER, bytes INTEGER NOT NULL,
                PRIMARY KEY (topic, partition, head))
            """,
            """
            CREATE TABLE apus_broker_log (topic TEXT, partition INTEGER, end_position INTEGER, end_bytes INTEGER NOT NULL,
                time_ms INTEGER NOT NULL, only_group TEXT, count INTEGER NOT NULL, messages BLOB NOT NULL,
                PRIMARY KEY (topic, partition, end_position))
            """,
            "CREATE INDEX apus_broker_log_directed ON apus_broker_log (topic, partition, end_position) WHERE only_group IS NOT NULL",
            """
            CREATE TABLE apus_broker_delayed (due_ms INTEGER, id INTEGER, topic TEXT, partition INTEGER NOT NULL,
                only_group TEXT, count INTEGER NOT NULL, messages BLOB NOT NULL, PRIMARY KEY (due_ms, id, topic))
            """,
            """
            CREATE TABLE apus_broker_progress (topic TEXT, group_name TEXT, partition INTEGER, version INTEGER, owner TEXT,
                shift INTEGER NOT NULL, first_open INTEGER NOT NULL, next_position INTEGER NOT NULL, state BLOB,
                PRIMARY KEY (topic, group_name, partition, version))
            """,
            "CREATE TABLE apus_broker_members (expires_ms INTEGER, process TEXT, groups TEXT NOT NULL, PRIMARY KEY (expires_ms, process))",
        ])

    /// The server's time, in milliseconds since 1970.
    static let now: SQLQuery = "(extract(epoch FROM statement_timestamp()) * 1000)::bigint"

    /// Joins the head `h` and the progress `p` to the rows of `w (topic, group_name, partition)`.
    static let latest: SQLQuery = """
        CROSS JOIN LATERAL (SELECT * FROM apus_broker_heads WHERE topic = w.topic AND partition = w.partition
            ORDER BY head DESC LIMIT 1) h
        LEFT JOIN LATERAL (SELECT * FROM apus_broker_progress
            WHERE topic = w.topic AND group_name = w.group_name AND partition = w.partition ORDER BY version DESC LIMIT 1) p ON true
        """

    /// Forces index scans, because the planner would scan a table with few live rows, including all its dead ones.
    /// It returns no row, which an idle process would receive with each heartbeat.
    private static let byIndex: SQLQuery = """
        SELECT WHERE concat(set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true),
            set_config('jit', 'off', true), set_config('plan_cache_mode', 'force_generic_plan', true)) IS NULL
        """

    var database: PostgresDatabase
    let channel: String
    let process: String = String(UInt64.random(in: 0 ... .max), radix: 36)

    init(_ database: PostgresDatabase) async throws {
        self.database = database
        try await database.migrate([Self.migration])
        channel = try await database.query("SELECT left(current_schema(), 56) || '_broker'")[0].decode(at: 0)
    }

    /// Runs one transaction in one round trip, and returns the rows of each statement.
    @discardableResult
    func run(_ statements: [SQLQuery], writes: Bool) async throws -> [[SQLRow]] {
        do {
            return Array(try await database.pipeline([Self.byIndex] + statements, writes: writes).dropFirst())
        } catch let error as SQLError {
            if error.code == .closed { throw MessagingError.closed }
            let code: MessagingError.Code =
                error.isAboutStatement ? .failed : error.code == .full ? .full : .unavailable
            throw MessagingError(
                code, "PostgreSQL: \(error.message)", mayHaveHappened: writes && code == .unavailable, cause: error)
        }
    }

    /// Serializes the writers of a topic until their commit, so that positions become visible in order.
    func lock(_ topic: String) -> SQLQuery {
        "SELECT pg_advisory_xact_lock(hashtextextended(\(channel + " " + topic), 0))"
    }

    /// Notifies the other processes of new messages in `topic`, or of any other change if it is nil.
    func notify(of topic: String?) -> SQLQuery { "SELECT pg_notify(\(channel), \(process + " " + (topic ?? "")))" }

    /// Appends the row of `chunk (only_group, count, messages)`, if it has one. Needs the topic's lock.
    func append(_ chunk: SQLQuery, to topic: String, partition: Int) -> SQLQuery {
        """
        WITH chunk (only_group, count, messages) AS (\(chunk)),
        moved AS (UPDATE apus_broker_heads SET head = head + count, bytes = bytes + length(messages) FROM chunk
            WHERE topic = \(topic) AND partition = \(partition) AND head = (SELECT head FROM apus_broker_heads
                WHERE topic = \(topic) AND partition = \(partition) ORDER BY head DESC LIMIT 1) RETURNING *)
        INSERT INTO apus_broker_log
        SELECT topic, partition, head, bytes, \(Self.now), only_group, count, messages FROM moved
        RETURNING end_position, time_ms
        """
    }

    /// Returns a `SELECT` of the messages, for `append`.
    func chunk(_ messages: [Message], only group: String? = nil) -> SQLQuery {
        "SELECT \(group)::text, \(messages.count), \(messages.packed)"
    }
}

extension ConsumerGroup {
    /// The topic and the name as they are stored.
    var key: GroupKey { GroupKey(topic: topic.normalizedName, name: name.normalizedName) }
}

struct GroupKey: Hashable, Sendable {
    let topic: String
    let name: String

    /// The form in `apus_broker_members`. A name has no space, comma or semicolon.
    var text: String { "\(topic) \(name)" }
}
