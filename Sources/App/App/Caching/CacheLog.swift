import ApusPrimitives
import ApusRuntime

/// The table in which a component keeps the invalidations of its caches.
public enum CacheTables {
    /// Add these to the `migrations` of a component that uses `cache`.
    public static let migrations: [SQLMigration] = [
        SQLMigration(
            "1 tables", group: "apus.app.caches",
            statements: ["CREATE TABLE apus_cache_log (id BIGINT PRIMARY KEY, cache TEXT NOT NULL, cache_key TEXT)"])
    ]
}

/// The invalidations of all caches of a component.
///
/// Every append reads the highest ID, so IDs commit in their order. An ID is a time in microseconds, which a restored database
/// does not use again. The oldest rows are deleted first, so a reader that still finds its last row has missed none.
struct CacheLog: Sendable {
    struct Invalidation: Sendable {
        let cache: String
        /// Nil stands for all keys.
        let key: String?
    }

    /// The changes up to the position `end`. Nil changes mean that any key of any cache may have changed.
    typealias Page = (changes: [Invalidation]?, end: Int64)

    /// A reader that is further behind empties its caches instead.
    static let maxPageRows: Int = 4_096
    private static let retention: Duration = .seconds(600)

    let database: any SQLDatabase
    let clock: WallClock

    func append(_ invalidation: Invalidation, in sql: any SQLConnection) throws {
        let insertion: @Sendable () -> [SQLQuery] = {
            let now: SQLQuery = "CAST(\(clock.milliseconds * 1_000) AS BIGINT)"
            let query: SQLQuery = """
                INSERT INTO apus_cache_log (id, cache, cache_key)
                SELECT CASE WHEN head >= \(now) THEN head + 1 ELSE \(now) END,
                    CAST(\(invalidation.cache) AS TEXT), CAST(\(invalidation.key) AS TEXT)
                FROM (SELECT MAX(id) AS head FROM apus_cache_log) AS latest
                """
            return [query]
        }
        try (sql as? any SQLSavepoints)?.executeInCommitOrder(insertion) ?? sql.execute(each: insertion())
    }

    /// Returns the changes after a position, which is nil for a new reader, and 0 for a log that was empty.
    func page(after position: Int64?) async throws -> Page {
        guard let position else { return try await restart() }
        // PostgreSQL would plan a bound limit as a tenth of the table.
        let limit = SQLQuery(stringLiteral: "LIMIT \(Self.maxPageRows + 2)")
        let query: SQLQuery =
            "SELECT id, cache, cache_key FROM apus_cache_log WHERE id >= \(position) ORDER BY id \(limit)"
        let rows: [SQLRow] = try await database.query(query.withoutResultLimit)
        if rows.isEmpty, position == 0 { return ([], 0) }
        guard try rows.first?.decode(at: 0, as: Int64.self) == position, rows.count - 1 <= Self.maxPageRows else {
            return try await restart()
        }
        let changes: [Invalidation] = try rows.dropFirst().map {
            try Invalidation(cache: $0.decode(at: 1), key: $0.decode(at: 2))
        }
        return (changes, try rows[rows.count - 1].decode(at: 0))
    }

    /// Deletes old rows except the last, which is the position of every reader that is up to date.
    func purge() async throws {
        let oldest: Int64 = min(try await head(), (clock.milliseconds - Self.retention.milliseconds) * 1_000)
        try await database.purge("apus_cache_log", keys: ["id"], by: "id", where: "id < \(oldest)")
    }

    /// Returns the page for a reader that cannot know what has changed.
    private func restart() async throws -> Page {
        let end: Int64 = try await head()
        return (nil, end)
    }

    private func head() async throws -> Int64 {
        try await database.query("SELECT COALESCE(MAX(id), 0) FROM apus_cache_log")[0].decode(at: 0)
    }
}
