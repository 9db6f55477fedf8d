import ApusPostgres
import ApusPrimitives
import ApusSQL
import ApusSharding
import Foundation
import TestSupport
import TestTiers
import Testing

enum Engine {
    case sqlite, postgres

    static var inTier: [Engine] { Tier.cases([.sqlite], system: [.postgres]) }
}

/// Accounts with their entries, on real shards that a test can make unavailable, delay, and restore to an older state.
final class Bank: Sendable {
    static let tables: [ShardLayout.Table] = [.init("accounts", key: "id"), .init("entries", key: "account")]
    static let schema = SQLMigration(
        "bank",
        statements: [
            "CREATE TABLE accounts (id BIGINT NOT NULL PRIMARY KEY, slot BIGINT, balance BIGINT NOT NULL, note TEXT)",
            "CREATE INDEX accounts_by_slot ON accounts (slot, id)",
            """
            CREATE TABLE entries (
                account BIGINT NOT NULL REFERENCES accounts (id), number BIGINT NOT NULL, slot BIGINT, amount BIGINT NOT NULL,
                PRIMARY KEY (account, number))
            """,
            "CREATE INDEX entries_by_slot ON entries (slot, account)",
        ])

    /// Runs before each call to a shard, with its name.
    struct Hook {
        var run: @Sendable (String) async throws -> Void = { _ in }
    }

    private struct Hooked: SQLDatabase {
        let name: String
        let database: any SQLDatabase
        let hook: Locked<Hook>

        func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await hook.withLock { $0 }.run(name)
            return try await database.read(body)
        }

        func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await hook.withLock { $0 }.run(name)
            return try await database.transaction(body)
        }
    }

    /// As `shard-mover` takes it.
    let place: String
    let layout: ShardLayout
    private let folder: TemporaryDirectory
    private let databases = Locked<[String: any SQLDatabase]>([:])

    /// - Parameter names: the first shards; none leaves it to the test.
    init(_ engine: Engine, on names: [String], _ scheme: ShardLayout.Scheme = .hash(slots: 8)) async throws {
        folder = try TemporaryDirectory()
        place = engine == .sqlite ? folder.path : try await PostgresServer.shared.newDatabase()
        layout = ShardLayout(tables: Self.tables, keys: .integer, scheme: scheme)
        if !names.isEmpty { try await ShardedDatabase.create(layout, on: names, open: database) }
    }

    deinit {
        // The last reference may go on a thread of the database, which cannot close it.
        Task { [databases = databases.withLock { Array($0.values) }, folder] in
            for database in databases {
                (database as? PostgresDatabase)?.close()
                (database as? SQLiteDatabase)?.close()
            }
            withExtendedLifetime(folder) {}
        }
    }

    /// Past the shard layer.
    @Sendable func database(_ name: String) async throws -> any SQLDatabase {
        if let known = databases.withLock({ $0[name] }) { return known }
        var settings = PostgresDatabase.Settings()
        settings.schema = name
        let database: any SQLDatabase =
            place.hasPrefix("postgres")
            ? try await PostgresDatabase(PostgresAddress(place), settings: settings)
            : try SQLiteDatabase(path: folder.file("\(name).db"))
        try await database.migrate([Self.schema])
        databases.withLock { $0[name] = database }
        return database
    }

    /// As another process would.
    func open(
        _ names: [String] = ["a"], settings: ShardedDatabase.Settings = Bank.patient,
        hook: Locked<Hook> = Locked(Hook())
    ) async throws -> ShardedDatabase {
        try await ShardedDatabase(names, settings: settings) {
            Hooked(name: $0, database: try await self.database($0), hook: hook)
        }
    }

    static var patient: ShardedDatabase.Settings {
        var settings = ShardedDatabase.Settings()
        settings.shardTimeout = .seconds(300)
        return settings
    }

    /// - Returns: puts the shard back to how it is now.
    func copy(of name: String) async throws -> () async throws -> Void {
        let tables = [
            "accounts", "entries", "apus_shard", "apus_shard_members", "apus_shard_slots", "apus_shard_changes",
        ]
        let database = try await database(name)
        let saved = try await database.read { connection in
            try tables.map { try connection.query("SELECT * FROM \(raw: $0)") }
        }
        return {
            try await database.transaction { connection in
                for table in tables.reversed() { try connection.execute("DELETE FROM \(raw: table)") }
                for (table, rows) in zip(tables, saved) where !rows.isEmpty {
                    try connection.insert(rows.map(\.values), into: table, columns: rows[0].columns)
                }
            }
        }
    }

    /// The balances on these shards, read past the shard layer.
    func balances(on names: [String]) async throws -> [Int: Int] {
        var found: [Int: Int] = [:]
        for name in names {
            for row in try await database(name).query("SELECT id, balance FROM accounts") {
                let before = found.updateValue(try row.decode(at: 1), forKey: try row.decode(at: 0))
                #expect(before == nil, "\(row.values) is there twice")
            }
        }
        return found
    }
}

extension ShardedDatabase {
    func deposit(_ amount: Int, to account: Int) async throws {
        try await transaction(for: account) { connection, slot in
            try connection.execute(
                """
                INSERT INTO accounts (id, slot, balance) VALUES (\(account), \(slot), \(amount))
                ON CONFLICT (id) DO UPDATE SET balance = accounts.balance + \(amount)
                """)
        }
    }

    func balance(of account: Int) async throws -> Int? {
        try await query("SELECT balance FROM accounts WHERE id = \(account)", for: account).first?.decode(at: 0)
    }

    /// Each gets its own number as its balance.
    func openAccounts(_ count: Int) async throws -> [Int: Int] {
        for account in 0..<count { try await deposit(account, to: account) }
        return Dictionary(uniqueKeysWithValues: (0..<count).map { ($0, $0) })
    }

    func account(on shard: String) throws -> Int {
        try #require(try (0..<1_000).first { try shardName(for: $0) == shard })
    }
}

/// The code of the error that `body` throws.
func failure<T>(_ body: () async throws -> T) async -> SQLError.Code? {
    do {
        _ = try await body()
        return nil
    } catch {
        return (error as? SQLError)?.code ?? SQLError.Code(rawValue: "\(error)")
    }
}
