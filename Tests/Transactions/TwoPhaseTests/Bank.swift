import ApusPostgres
import ApusPrimitives
import ApusSQL
import ApusTransactions
import Logging
import TestSupport
import Testing

/// Accounts in the databases "east" and "west", and a log, each in a new schema.
final class Bank: Sendable {
    static let preparing = ["max_prepared_transactions = 50"]

    /// Two shared servers, for tests that do not damage them.
    static var servers: [PostgresServer] { get async throws { try await first.value } }

    private static let first = Task { [try await PostgresServer(preparing), try await PostgresServer(preparing)] }

    let east: PostgresDatabase
    let west: PostgresDatabase
    let log: any SQLDatabase

    /// - Parameter urls: of east, west and the log; without the third the log is in SQLite.
    init(_ urls: [String], _ change: (inout PostgresDatabase.Settings) -> Void = { _ in }) async throws {
        var opened: [PostgresDatabase] = []
        for url in urls {
            var settings = PostgresDatabase.Settings()
            settings.schema = "s\(UInt64.random(in: 0 ... .max))"
            change(&settings)
            opened.append(try await PostgresDatabase(PostgresAddress(url), settings: settings))
        }
        (east, west) = (opened[0], opened[1])
        log = opened.count > 2 ? opened[2] : try SQLiteDatabase.inMemory()
        let statements: [SQLQuery] = [
            "CREATE TABLE accounts (id BIGINT PRIMARY KEY, balance BIGINT NOT NULL)",
            "INSERT INTO accounts SELECT generate_series(0, 9), 0", "CREATE TABLE transfers (id BIGINT)",
        ]
        for database in [east, west] { try await database.migrate([SQLMigration("bank", statements: statements)]) }
        try await log.migrate(TwoPhaseCoordinator.migrations)
    }

    convenience init(_ change: (inout PostgresDatabase.Settings) -> Void = { _ in }) async throws {
        try await self.init(Self.servers.map { $0.url() }, change)
    }

    deinit {
        for database in [east, west, log] { (database as? PostgresDatabase)?.close() }
    }

    func coordinator(
        _ owner: String = "bank-1", more: [String: any SQLDatabase] = [:],
        _ change: (inout TwoPhaseCoordinator.Settings) -> Void = { _ in }
    ) throws -> TwoPhaseCoordinator {
        var settings = TwoPhaseCoordinator.Settings()
        (settings.timeout, settings.callTimeout) = (.seconds(120), .seconds(120))
        settings.recoveryInterval = .milliseconds(50)
        change(&settings)
        return try TwoPhaseCoordinator(
            databases: more.merging(["east": east, "west": west]) { own, _ in own }, log: log, owner: owner,
            settings: settings, logger: .silent)
    }

    /// The transfers in east and in west, sorted.
    func transfers() async throws -> [[Int]] {
        var both: [[Int]] = []
        for database in [east, west] {
            both.append(try await database.query("SELECT id FROM transfers ORDER BY id").map { try $0.decode(at: 0) })
        }
        return both
    }

    /// The branches under its log, in both databases.
    func prepared() async throws -> Int {
        let id: String = try await log.query("SELECT id FROM apus_two_phase_log")[0].decode(at: 0)
        return try await east.preparedTransactions(prefix: "apus:\(id):").count
            + west.preparedTransactions(prefix: "apus:\(id):").count
    }
}

extension TwoPhaseTransaction {
    func credit(_ transfer: Int, account: Int = 0, on database: String) async throws {
        try await prepare(on: database) { connection in
            try connection.execute("UPDATE accounts SET balance = balance + 1 WHERE id = \(account)")
            try connection.execute("INSERT INTO transfers VALUES (\(transfer))")
        }
    }
}

extension TwoPhaseCoordinator {
    /// - Parameter beforeDecision: runs when both branches are prepared.
    func transfer(
        _ id: Int, account: Int = 0, beforeDecision: @escaping @Sendable () async throws -> Void = {}
    ) async throws {
        try await transaction { transaction in
            try await transaction.credit(id, account: account, on: "east")
            try await transaction.credit(id, account: account, on: "west")
            try await beforeDecision()
        }
    }

    func running(_ body: () async throws -> Void) async throws {
        try await withThrowingTaskGroup { group in
            group.addTask { try await self.run() }
            defer { group.cancelAll() }
            try await body()
        }
    }
}

extension Logger {
    static let silent = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
}

/// Returns the error of `body`, or nil if it succeeds.
func failure(of body: () async throws -> some Any) async throws -> SQLError? {
    do {
        _ = try await body()
        return nil
    } catch let error as SQLError {
        return error
    }
}
