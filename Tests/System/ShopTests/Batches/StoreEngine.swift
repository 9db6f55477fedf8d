import ApusPostgres
import ApusSQL
import TestSupport

@testable import shop

/// The databases that the shop's stores run on.
enum StoreEngine: CaseIterable {
    case sqlite
    case postgres

    /// Returns a new database with the settings of a running shop.
    func database(_ migrations: [SQLMigration]) async throws -> any SQLDatabase {
        guard self == .postgres else { return try await Fixtures.database(migrations) }
        var settings = PostgresDatabase.Settings()
        settings.schema = "s\(UInt64.random(in: 0 ... .max))"
        settings.writesTakeTurns = true
        settings.parameters = ["plan_cache_mode": "force_generic_plan"]
        let database = try await PostgresDatabase(PostgresAddress(PostgresServer.shared.url()), settings: settings)
        try await database.migrate(migrations)
        return database
    }
}
