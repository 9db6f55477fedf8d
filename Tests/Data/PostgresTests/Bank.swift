import ApusPostgres
import ApusSQL
import Foundation
import TestSupport

/// The database of one replica of a component, with the settings that an `App` uses.
struct Bank: Sendable {
    struct Rejection: Error {}

    static let openingCents = 1_000_000
    /// These tests have a server to themselves, because other suites count the waiting sessions of the shared one.
    static var server: PostgresServer { get async throws { try await started.value } }

    private static let started = Task {
        try await PostgresServer(["fsync = off", "wal_init_zero = off", "max_connections = 300"])
    }

    let database: PostgresDatabase
    let settings: PostgresDatabase.Settings

    /// - Parameters:
    ///   - other: another replica, whose schema this one shares.
    ///   - statements: further statements of the migration.
    init(
        at url: String? = nil, beside other: Bank? = nil, statements: [SQLQuery] = [],
        _ change: (inout PostgresDatabase.Settings) -> Void = { _ in }
    ) async throws {
        var settings = PostgresDatabase.Settings()
        settings.schema = other?.settings.schema ?? "s\(UInt64.random(in: 0 ... .max))"
        settings.parameters["application_name"] = settings.schema
        settings.writesTakeTurns = true
        settings.allWritersTakeTurns = true
        settings.maxConnections = 4
        settings.connections = PostgresConnections(limit: 6)
        // The order of events decides these tests, so no wait for a lock may end by itself.
        settings.busyTimeout = .seconds(60)
        change(&settings)
        self.settings = settings
        let address = if let url { url } else { try await Self.server.url() }
        database = try await PostgresDatabase(PostgresAddress(address), settings: settings)
        guard other == nil else { return }
        let all: [SQLQuery] = [
            "CREATE TABLE accounts (id BIGINT PRIMARY KEY, cents BIGINT NOT NULL CHECK (cents >= 0))",
            "INSERT INTO accounts SELECT id, \(Self.openingCents) FROM generate_series(0, 199) id",
            "CREATE TABLE transfers (id UUID PRIMARY KEY, source BIGINT NOT NULL, target BIGINT NOT NULL)",
        ]
        try await database.migrate([SQLMigration("tables", statements: all + statements)])
    }

    /// Moves money with one read and three writes. Each run has a new ID, so that a second commit would show.
    static func transfer(from source: Int, to target: Int, cents: Int = 1, on sql: any SQLConnection) throws {
        let balance: Int = try sql.queryValue("SELECT cents FROM accounts WHERE id = \(source)") ?? 0
        guard balance >= cents else { throw Rejection() }
        try sql.execute("UPDATE accounts SET cents = cents - \(cents) WHERE id = \(source)")
        try sql.execute("UPDATE accounts SET cents = cents + \(cents) WHERE id = \(target)")
        try sql.execute("INSERT INTO transfers VALUES (\(UUID()), \(source), \(target))")
    }

    func transfer(from source: Int, to target: Int, cents: Int = 1) async throws {
        try await database.transaction { try Self.transfer(from: source, to: target, cents: cents, on: $0) }
    }

    /// Returns how much an account has gained.
    func gain(of account: Int) async throws -> Int {
        try await database.number("SELECT cents FROM accounts WHERE id = \(account)") - Self.openingCents
    }

    func close() { database.close() }
}

/// Returns the lowest of several measurements, and stops at one that meets the goal.
///
/// On overloaded cores a quick body may count as slow, and then runs again.
func bestOfTries(goal: Int, _ measure: () async throws -> Int) async throws -> Int {
    var best = Int.max
    for _ in 0..<20 where best > goal { best = min(best, try await measure()) }
    return best
}
