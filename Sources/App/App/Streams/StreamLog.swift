import ApusPrimitives
import ApusRuntime

/// The tables in which a component keeps the messages of its streams.
public enum StreamTables {
    /// Add these to the `migrations` of a component that uses `stream`.
    public static let migrations: [SQLMigration] = [
        SQLMigration(
            "1 tables", group: "apus.app.streams",
            statements: [
                "CREATE TABLE apus_stream_head (id BIGINT PRIMARY KEY, head BIGINT NOT NULL)",
                """
                CREATE TABLE apus_stream_log (
                    id BIGINT PRIMARY KEY, previous BIGINT NOT NULL, source TEXT, channel TEXT NOT NULL, data TEXT NOT NULL)
                """,
                "CREATE INDEX apus_stream_log_channel ON apus_stream_log (channel, id)",
                "CREATE INDEX apus_stream_log_source ON apus_stream_log (source)",
            ])
    ]
}

/// The messages of all streams of a component.
///
/// Every append changes the one row of the head, so IDs commit in their order. An ID is a time in microseconds, which a restored
/// database does not use again. Each entry names its predecessor, so a reader notices any that are gone.
struct StreamLog: Sendable {
    struct Entry: Decodable, Sendable {
        let id: Int64
        let channel: String
    }

    typealias Row = (channel: String, data: String)

    /// The messages of one event for one stream.
    struct Addition: Sendable {
        /// The source of the messages that only connected clients get.
        static let transientSource: String = "transient"

        /// Identifies the event and the stream; nil for an event without an ID.
        let source: String?
        let rows: [Row]

        static func transient(_ rows: [Row]) -> Addition { Addition(source: transientSource, rows: rows) }

        /// The source, if a second addition with it is a duplicate.
        var uniqueSource: String? { source == Self.transientSource ? nil : source }
    }

    /// New entries with their JSON, and the position before them.
    typealias Appended = (previous: Int64, new: [(entry: Entry, data: String)])

    /// The entries up to the position `end`, of a log that ends at `head`.
    typealias Page = (entries: [Entry], end: Int64, head: Int64)

    /// A read of messages ends with the one that reaches this size.
    static let maxPageBytes: Int = 1 << 20
    static let maxMessageBytes: Int = 4 << 20
    private static let retention: Duration = .seconds(86_400)
    static let pageRows: Int = 100
    private static let readHead: SQLQuery = "SELECT head FROM apus_stream_head"

    let database: any SQLDatabase
    let notifications: StreamNotifications
    /// Stores additions, except those that an earlier delivery has. Concurrent calls share their statements.
    let append: SQLBatch<[Addition], Appended>
    private let clock: WallClock

    init(database: any SQLDatabase, clock: WallClock) {
        let notifications = StreamNotifications(of: database)
        self.database = database
        self.clock = clock
        self.notifications = notifications
        append = database.batched { calls, sql in
            try Self.write(calls, at: clock.milliseconds * 1_000, announcedBy: notifications.announcement, in: sql)
        }
    }

    private static func write(
        _ calls: [[Addition]], at now: Int64, announcedBy announcement: SQLQuery?, in sql: any SQLConnection
    )
        throws -> [Appended]
    {
        let sources: [String] = calls.joined().compactMap(\.uniqueSource)
        let found: [[SQLRow]] = try sql.query(
            each: [readHead] + sources.map { "SELECT 1 FROM apus_stream_log WHERE source = \($0) LIMIT 1" })
        var head: Int64 = try found[0].first?.decode(at: 0) ?? 0
        var known: Set<String> = Set(zip(sources, found.dropFirst()).filter { !$1.isEmpty }.map(\.0))
        var writes: [SQLQuery] = []
        let results: [Appended] = calls.map { additions in
            var appended: Appended = (head, [])
            for addition in additions where addition.uniqueSource.map({ known.insert($0).inserted }) ?? true {
                for (channel, data) in addition.rows {
                    let id: Int64 = max(head + 1, now)
                    writes.append(
                        "INSERT INTO apus_stream_log VALUES (\(id), \(head), \(addition.source), \(channel), \(data))")
                    appended.new.append((Entry(id: id, channel: channel), data))
                    head = id
                }
            }
            return appended
        }
        guard !writes.isEmpty else { return results }
        writes.append("INSERT INTO apus_stream_head VALUES (1, \(head)) ON CONFLICT (id) DO UPDATE SET head = \(head)")
        try sql.execute(each: writes + [announcement].compactMap(\.self))
        return results
    }

    /// Returns the next entries of some or all channels, and none without a position; nil if it is too old or unknown.
    ///
    /// - Parameter connectedAt: the head when the client has connected. Transient messages up to it are left out.
    func page(after position: Int64?, of channels: [String]?, connectedAt: Int64 = .max) async throws -> Page? {
        try await database.read { sql -> Page? in
            let head: Int64 = try sql.queryValue(Self.readHead, as: Int64.self) ?? 0
            guard let position, position != head else { return ([], head, head) }
            let later: SQLQuery = "FROM apus_stream_log WHERE id > \(position)"
            let previous: Int64? = try sql.queryValue("SELECT previous \(later) ORDER BY id LIMIT 1", as: Int64.self)
            guard previous == position else { return nil }
            let filter: SQLQuery = channels.map { "AND channel IN (\(list: $0))" } ?? ""
            let isWanted: SQLQuery = "(id > \(connectedAt) OR COALESCE(source, '') <> \(Addition.transientSource))"
            let entries: [Entry] = try sql.query(
                "SELECT id, channel \(later) \(filter) AND \(isWanted) ORDER BY id LIMIT \(Self.pageRows)",
                as: Entry.self)
            return (entries, entries.count == Self.pageRows ? entries[entries.count - 1].id : head, head)
        }
    }

    /// Returns the JSON of as many of the first messages as fit into a page, in the order of their ascending IDs.
    func data(of ids: [Int64]) async throws -> [(id: Int64, data: String)] {
        let wanted: [SQLQuery] = ids.enumerated().map { "(CAST(\($0 + 1) AS BIGINT), CAST(\($1) AS BIGINT))" }
        // The recursion stops at the limit, whereas a running sum would make SQLite read every message for its length.
        // Both engines count characters, so a page of text that is not ASCII may have up to four times the bytes.
        let query: SQLQuery = """
            WITH RECURSIVE wanted (n, id) AS (VALUES \(SQLQuery(joining: wanted, with: ", "))),
            page (n, id, size) AS (
                SELECT CAST(0 AS BIGINT), CAST(0 AS BIGINT), CAST(0 AS BIGINT)
                UNION ALL
                SELECT wanted.n, wanted.id, page.size + (SELECT length(data) FROM apus_stream_log WHERE id = wanted.id)
                FROM page JOIN wanted ON wanted.n = page.n + 1 WHERE page.size < \(Self.maxPageBytes))
            SELECT id, data FROM apus_stream_log WHERE id IN (SELECT id FROM page) ORDER BY id
            """
        return try await database.read { sql in
            try sql.query(query).map { try ($0.decode(at: 0, as: Int64.self), $0.decode(at: 1, as: String.self)) }
        }
    }

    /// Deletes expired entries, oldest first, so that the rest has no gap.
    func purge() async throws {
        let oldest: Int64 = (clock.milliseconds - Self.retention.milliseconds) * 1_000
        try await database.purge("apus_stream_log", keys: ["id"], by: "id", content: "data", where: "id < \(oldest)")
    }
}
