import ApusPostgres
import ApusSQL
import TestSupport

extension PostgresServer {
    /// With a new schema.
    func open(
        at address: String? = nil, _ change: (inout PostgresDatabase.Settings) throws -> Void = { _ in }
    ) async throws -> PostgresDatabase {
        var settings = PostgresDatabase.Settings()
        settings.schema = "s\(UInt64.random(in: 0 ... .max))"
        try change(&settings)
        let database = try await PostgresDatabase(PostgresAddress(address ?? url()), settings: settings)
        try await database.migrate([
            SQLMigration("items", group: "tests", statements: ["CREATE TABLE items (id BIGINT, amount BIGINT)"])
        ])
        return database
    }
}

extension SQLDatabase {
    func number(_ query: SQLQuery) async throws -> Int { try await self.query(query)[0].decode(at: 0) }

    /// How many connections of the server wait for `event`, such as `PgSleep`.
    func waiting(for event: String) async throws -> Int {
        try await read { try $0.query("SELECT FROM pg_stat_activity WHERE wait_event = \(event)").count }
    }
}

/// Nil when it succeeds.
func failure(of body: () async throws -> some Any) async throws -> SQLError? {
    do {
        _ = try await body()
        return nil
    } catch let error as SQLError {
        return error
    }
}
