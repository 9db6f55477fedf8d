import ApusApp
import ApusPostgres
import ApusSQL
import TestSupport
import TestTiers

@testable import shop

/// The databases that the shop's stores run on.
enum StoreEngine {
    case sqlite
    case postgres

    static var inTier: [StoreEngine] { Tier.cases([.sqlite], system: [.postgres]) }

    /// Returns a new database with the settings of a running shop.
    func database(_ migrations: [SQLMigration]) async throws -> any SQLDatabase {
        guard self == .postgres else { return try await Fixtures.database(migrations) }
        var settings = PostgresDatabase.Settings()
        settings.schema = "s\(UInt64.random(in: 0 ... .max))"
        settings.writesTakeTurns = true
        settings.parameters = DataLayout.shop.postgres.parameters
        // A debug build on a busy machine can pause for that long between two statements.
        settings.parameters["idle_in_transaction_session_timeout"] = nil
        let database = try await PostgresDatabase(PostgresAddress(PostgresServer.shared.url()), settings: settings)
        try await database.migrate(migrations)
        return database
    }
}
