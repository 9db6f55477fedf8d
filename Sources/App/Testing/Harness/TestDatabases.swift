import ApusChannels
import ApusPostgres
import Foundation

/// Provides the databases of one test: in memory, or as temporary schemas on PostgreSQL.
enum TestDatabases {
    /// The connections of all tests in this process, one for each component. Further tests wait.
    static let maxConnections: Int = 16

    /// The URL of the server; empty for SQLite.
    @TaskLocal static var url: String = ProcessInfo.processInfo.environment["APUS_TEST_DATABASE_URL"] ?? ""
    /// A test within a test must not wait for the connections that the outer one holds.
    @TaskLocal private static var isNested: Bool = false
    private static let connections = ApusChannels.Semaphore(permits: maxConnections)

    /// Calls `body` with a migrated database for each component, and then removes them.
    static func with(
        _ components: [any Component.Type], logger: Logger, _ body: ([any SQLDatabase]) async throws -> Void
    ) async throws {
        guard !url.isEmpty else {
            var settings: SQLiteDatabase.Settings = SQLiteDatabase.Settings()
            settings.maxResultBytes = SizeLimits.current.resultBytes
            let databases: [SQLiteDatabase] = try components.map { _ in try SQLiteDatabase.inMemory(settings: settings)
            }
            defer { for database in databases { database.close() } }
            for (component, database) in zip(components, databases) { try await component.prepare(database) }
            return try await body(databases)
        }
        if isNested { return try await withSchemas(components, logger: logger, body) }
        try await connections.withPermits(min(components.count, maxConnections)) {
            try await $isNested.withValue(true) { try await withSchemas(components, logger: logger, body) }
        }
    }

    private static func withSchemas(
        _ components: [any Component.Type], logger: Logger, _ body: ([any SQLDatabase]) async throws -> Void
    ) async throws {
        let prefix: String = "apus_test_\(String(UInt64.random(in: 0 ... .max), radix: 16))_"
        var opened: [(schema: String, database: PostgresDatabase)] = []
        try await closing({ await drop(opened, logger: logger) }) {
            for component in components {
                let schema: String = prefix + component.name
                let database: PostgresDatabase = try await open(schema)
                opened.append((schema, database))
                try await component.prepare(database, isOnServer: true)
            }
            try await body(opened.map { $0.database })
        }
    }

    private static func drop(_ opened: [(schema: String, database: PostgresDatabase)], logger: Logger) async {
        // It needs a task that is not cancelled.
        await Task {
            for (schema, database) in opened {
                do {
                    try await database.execute("DROP SCHEMA IF EXISTS \(raw: schema) CASCADE")
                } catch {
                    logger.warning(
                        "cannot drop a test's schema", metadata: ["schema": "\(schema)", "error": "\(error)"])
                }
                database.close()
            }
        }.value
    }

    /// Transactions take turns and form groups, as those of a running component do.
    private static func open(_ schema: String) async throws -> PostgresDatabase {
        var settings: PostgresDatabase.Settings = PostgresDatabase.Settings()
        settings.schema = schema
        settings.maxConnections = 1
        settings.maxResultBytes = SizeLimits.current.resultBytes
        settings.writesTakeTurns = true
        settings.allWritersTakeTurns = true
        do {
            return try await PostgresDatabase(PostgresAddress(url), settings: settings)
        } catch let error as SQLError {
            throw AppError("APUS_TEST_DATABASE_URL: \(error.message)", cause: error)
        }
    }
}
