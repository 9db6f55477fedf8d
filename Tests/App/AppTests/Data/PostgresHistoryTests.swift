import ApusPostgres
import ApusSQL
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// Migrations that use PostgreSQL's enums and extensions, and databases with a publication.
@Suite(.tags(.system)) struct PostgresHistoryTests {
    private static let moods = DatabaseSchema(
        "a", creating: ["CREATE TYPE mood AS ENUM ('good')", "CREATE TABLE days (id BIGINT PRIMARY KEY, mood mood)"])
    private static let addition = SQLMigration("2 value", statements: ["ALTER TYPE mood ADD VALUE 'bad' BEFORE 'good'"])
    private static let use = SQLMigration(
        "3 use",
        statements: [
            "ALTER TABLE days ALTER mood SET DEFAULT 'bad'", "CREATE INDEX bad_days ON days (id) WHERE mood = 'bad'",
            "INSERT INTO days (id) VALUES (2)",
        ])
    private static let days: SQLQuery = "SELECT id FROM days ORDER BY mood"
    private static let expected: [[[SQLValue]]] = [[[.integer(2)], [.integer(1)]]]

    @Test func `a history with a new enum value starts a new database, and is backed up, restored and moved`()
        async throws
    {
        let first = try await DataFixture([Self.moods], onServer: true)
        try await first.query(["INSERT INTO days VALUES (1, 'good')"])
        try await first.adding([Self.addition]).run()
        let last = first.adding([Self.addition, Self.use])
        try await last.run()

        #expect(try await DataFixture(last.schemas, onServer: true).query([Self.days]) == [[[.integer(2)]]])
        try await last.backup()
        let restored = try await DataFixture(last.schemas, onServer: true)
        try await restored.restore(from: last)
        let moved = try await DataFixture(last.schemas, onServer: true)
        try await last.layout.move(from: restored.settings.location, to: moved.settings.location) { _ in }
        #expect(try await moved.query([Self.days]) == Self.expected)

        try await moved.query(["ALTER TABLE days ADD COLUMN stray TEXT"])
        await moved.expectError("cannot copy the column days.stray") { try await $0.backup() }
    }

    @Test func `a deploy and a restore can skip the version that adds an enum value`() async throws {
        let other = DatabaseSchema("b", migrations: Self.moods.migrations)
        let first = try await DataFixture([Self.moods, other], onServer: true)
        try await first.query(["INSERT INTO days VALUES (1, 'good')"])
        try await first.backup()
        let last = first.adding([Self.addition, Self.use]).adding([Self.addition, Self.use], to: 1)
        let failing = SQLMigration("4 typo", statements: ["ALTER TABLE nowhere ADD COLUMN x TEXT"])
        await last.adding([failing], to: 1).expectError("main/4 typo") { try await $0.run() }
        #expect(try await first.query([Self.days]) == [[[.integer(1)]]])
        #expect(try await last.query([Self.days]) == Self.expected)
        let restored = try await DataFixture(last.schemas, onServer: true)
        try await restored.restore(from: first)
        #expect(try await restored.query([Self.days]) == Self.expected)
    }

    @Test func `a migration that adds an enum value and uses it is rejected with advice`() async throws {
        let first = try await DataFixture([Self.moods], onServer: true)
        try await first.run()
        let both = SQLMigration(
            "2", statements: ["ALTER TYPE mood ADD VALUE 'bad'", "INSERT INTO days VALUES (1, 'bad')"])
        await first.adding([both]).expectError("a migration of its own") { try await $0.run() }
        try await first.run()
    }

    @Test(.tags(.prove), arguments: [(false, false), (true, false), (false, true)])
    func `components share an extension and its operators`(isInstalled: Bool, isPooled: Bool) async throws {
        let server = try await PostgresServer.shared
        let pooler = isPooled ? try await PgBouncer(before: server) : nil
        defer { pooler?.stop() }
        let statements: [SQLQuery] = [
            "CREATE EXTENSION IF NOT EXISTS citext", "CREATE TABLE users (email citext PRIMARY KEY)",
        ]
        func fixture() async throws -> DataFixture {
            let url = try await server.newDatabase()
            if isInstalled { try await server.sql("CREATE EXTENSION citext", at: url) }
            var data = try await DataFixture(
                ["a", "b"].map { DatabaseSchema($0, creating: statements) }, onServer: false)
            data.settings.database = try PostgresAddress(pooler?.url(for: url) ?? url)
            return data
        }
        let source = try await fixture()
        try await source.query(["INSERT INTO users VALUES (\("Ada@example.org"))"])
        try await source.backup()
        let target = try await fixture()
        try await target.restore(from: source)
        for data in [source, target] {
            #expect(try await data.query(["SELECT 1 FROM users WHERE email = \("ADA@example.org")"])[0].count == 1)
        }
    }

    @Test func `an extension that an earlier release put into a component's schema is shared`() async throws {
        let create: SQLQuery = "CREATE EXTENSION citext"
        let table: SQLQuery = "CREATE TABLE users (email citext PRIMARY KEY)"
        var data = try await DataFixture([DatabaseSchema("a", creating: [create, table])], onServer: true)
        let find: SQLQuery = "SELECT 1 FROM users WHERE email = \("ADA")"
        try await data.query(["INSERT INTO users VALUES ('Ada')", "ALTER EXTENSION citext SET SCHEMA my_app_a"])
        try await data.backup()
        try await data.run { running throws in
            data.schemas.insert(DatabaseSchema("b", creating: [create, table]), at: 0)
            #expect(try await data.query(["INSERT INTO users VALUES ('ada')", find])[1].count == 1)
            #expect(try await running.query(find).count == 1)
        }
    }

    @Test func `the tables beside an extension are not taken for those of a component`() async throws {
        let server = try await PostgresServer.shared
        let url = try await server.newDatabase()
        try await server.sql("CREATE EXTENSION citext; CREATE TABLE notes (note TEXT); CREATE TABLE tags ()", at: url)
        let statements: [SQLQuery] = [
            "DROP TABLE IF EXISTS notes, tags", "DO $$ BEGIN ALTER TABLE IF EXISTS tags RENAME TO labels; END $$",
            "CREATE TABLE notes (note TEXT)",
        ]
        var data = try await DataFixture([DatabaseSchema("a", creating: statements)], onServer: false)
        data.settings.database = try PostgresAddress(url)
        let other = try await DataFixture(data.schemas, onServer: true)
        try await data.run { running in
            try await data.layout.move(from: data.settings.location, to: other.settings.location) { _ in }
            try await running.execute("INSERT INTO notes VALUES ('followed')")
        }
        try await data.layout.move(from: other.settings.location, to: data.settings.location) { _ in }
        #expect(try await data.query(["SELECT note FROM notes"]) == [[[.text("followed")]]])
        #expect(
            try await server.sql("SELECT COUNT(*) FROM notes UNION ALL SELECT COUNT(*) FROM tags", at: url) == "0\n0")
    }

    @Test func `partitions are written, backed up and restored under a publication of all tables`() async throws {
        let server = try await PostgresServer.shared
        func fixture() async throws -> DataFixture {
            let url = try await server.newDatabase()
            try await server.sql("CREATE PUBLICATION everything FOR ALL TABLES", at: url)
            let schema = RowCopyTests.schema(["CREATE TABLE notes (author TEXT NOT NULL)"])
            var data = try await DataFixture([schema], onServer: false)
            data.settings.database = try PostgresAddress(url)
            data.settings.isPartitioned = true
            return data
        }
        let source = try await fixture()
        try await source.takeOverFirstPartition()
        try await source.backup()
        let target = try await fixture()
        try await target.restore(from: source)
        try await target.takeOverFirstPartition()
    }

    @Test func `a start gives existing tables a replica identity`() async throws {
        let data = try await DataFixture([DatabaseSchema("a")], onServer: true)
        try await data.query(["ALTER TABLE notes REPLICA IDENTITY DEFAULT", "CREATE PUBLICATION p FOR ALL TABLES"])
        try await data.query(["DELETE FROM notes"])
    }
}
