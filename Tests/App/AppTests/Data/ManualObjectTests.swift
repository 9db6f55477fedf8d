import ApusPostgres
import ApusSQL
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// Copies of a database to which an operator has added indexes, triggers and views by hand.
struct ManualObjectTests {
    private static let schema = DatabaseSchema(
        "a",
        creating: [
            "CREATE TABLE notes (id BIGINT PRIMARY KEY, title TEXT, body TEXT)", "CREATE TABLE log (id BIGINT)",
            "CREATE INDEX notes_by_title_and_body ON notes (title, body)",
        ])
    private static let portable: [SQLQuery] = [
        "INSERT INTO notes VALUES (1, 'first', 'a')", "CREATE INDEX by_body ON notes (body)",
        "CREATE UNIQUE INDEX notes_by_title ON notes (title)", "CREATE VIEW titles AS SELECT title FROM notes",
    ]
    private static let duplicate: SQLQuery = "INSERT INTO notes VALUES (9, 'first', 'b')"

    private static func trigger(onServer: Bool) -> [SQLQuery] {
        guard onServer else {
            return ["CREATE TRIGGER logged AFTER INSERT ON notes BEGIN INSERT INTO log VALUES (new.id); END"]
        }
        return [
            "CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO log VALUES (new.id); RETURN new; END'",
            "CREATE TRIGGER logged AFTER INSERT ON notes FOR EACH ROW EXECUTE FUNCTION note()",
        ]
    }

    private func fixture(onServer: Bool) async throws -> DataFixture {
        try await DataFixture([Self.schema], onServer: onServer)
    }

    private func move(_ source: DataFixture, to target: DataFixture) async throws -> String {
        var output = ""
        try await source.layout.move(from: source.settings.location, to: target.settings.location) { output += $0 }
        return output
    }

    private func expectPortableObjects(in data: DataFixture) async throws {
        #expect(try await data.query(["SELECT * FROM titles WHERE title = 'first'"]) == [[[.text("first")]]])
        await data.expectError("uniqueViolation") { try await $0.query([Self.duplicate]) }
        try await data.query(["DROP INDEX by_body"])
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `a backup and a move keep indexes, views and triggers`(onServer: Bool) async throws {
        let source = try await fixture(onServer: onServer)
        try await source.query(Self.trigger(onServer: onServer) + Self.portable)
        try await source.backup()
        let restored = try await fixture(onServer: onServer)
        try await restored.restore(from: source)
        let moved = try await fixture(onServer: onServer)
        _ = try await move(source, to: moved)
        for copy in [restored, moved] {
            let rows = try await copy.query(["INSERT INTO notes VALUES (2, '', '')", "SELECT id FROM log ORDER BY 1"])
            #expect(rows[1] == [[.integer(1)], [.integer(2)]])
            try await expectPortableObjects(in: copy)
        }
    }

    @Test(.tags(.system), arguments: [false, true])
    func `the other engine gets plain indexes and views`(onServer: Bool) async throws {
        let source = try await fixture(onServer: onServer)
        try await source.query(Self.portable)
        try await source.backup()
        let restored = try await fixture(onServer: !onServer)
        try await restored.restore(from: source)
        let moved = try await fixture(onServer: !onServer)
        _ = try await move(source, to: moved)
        for copy in [restored, moved] { try await expectPortableObjects(in: copy) }
    }

    @Test(.tags(.system), arguments: [false, true])
    func `the other engine is not given the rows without their trigger`(onServer: Bool) async throws {
        let source = try await fixture(onServer: onServer)
        try await source.query(Self.trigger(onServer: onServer))
        #expect(try await source.backup().contains("can be restored only to PostgreSQL") == onServer)
        try await fixture(onServer: !onServer).expectError("trigger logged") { try await $0.restore(from: source) }
        let target = try await fixture(onServer: !onServer)
        await target.expectError("trigger logged") { _ = try await move(source, to: $0) }
        try await source.query([onServer ? "DROP TRIGGER logged ON notes" : "DROP TRIGGER logged"])
        _ = try await move(source, to: target)
    }

    @Test(.tags(.system)) func `an index that only PostgreSQL has is backed up, and reported on SQLite`() async throws {
        let source = try await fixture(onServer: true)
        try await source.query(["CREATE INDEX hashed ON notes USING hash (body)"])
        #expect(try await !source.backup().contains("only to PostgreSQL"))
        let output = try await fixture(onServer: false).restore(from: source)
        #expect(output.contains("The index hashed of a is not included") && output.contains("USING hash (body)"))
        let server = try await fixture(onServer: true)
        #expect(try await !server.restore(from: source).contains("hashed"))
        try await server.query(["DROP INDEX hashed"])
    }

    @Test(.tags(.system), arguments: ["UNIQUE (title)", "CHECK (body <> 'b')", "FOREIGN KEY (id) REFERENCES log (id)"])
    func `a constraint stays on PostgreSQL, and keeps the rows from SQLite`(constraint: String) async throws {
        let source = try await fixture(onServer: true)
        try await source.query([
            Self.portable[0], "INSERT INTO log VALUES (1)", "CREATE UNIQUE INDEX log_ids ON log (id)",
            "ALTER TABLE notes ADD CONSTRAINT added \(verbatim: constraint)",
        ])
        try await source.backup()
        let target = try await fixture(onServer: true)
        try await target.restore(from: source)
        await target.expectError("Violation") { try await $0.query([Self.duplicate]) }
        try await fixture(onServer: false).expectError("constraint added") { try await $0.restore(from: source) }
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `an index of a migration that was made unique by hand stays unique`(onServer: Bool) async throws {
        let source = try await fixture(onServer: onServer)
        try await source.query([
            Self.portable[0], "DROP INDEX notes_by_title_and_body",
            "CREATE UNIQUE INDEX notes_by_title_and_body ON notes (title)",
        ])
        try await source.backup()
        let target = try await fixture(onServer: onServer)
        try await target.restore(from: source)
        await target.expectError("uniqueViolation") { try await $0.query([Self.duplicate]) }
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `later migrations may create the same index, or drop the column of a view`(onServer: Bool) async throws {
        let source = try await fixture(onServer: onServer)
        try await source.query(
            Self.portable + ["CREATE VIEW logged_ids AS SELECT id FROM log", "CREATE INDEX log_ids ON log (id)"])
        try await source.backup()
        let later = SQLMigration(
            "2",
            statements: [
                "CREATE INDEX by_body ON notes (body)", "ALTER TABLE log ADD COLUMN at BIGINT",
                "ALTER TABLE log DROP COLUMN id",
            ])
        let target = try await DataFixture(
            [DatabaseSchema("a", migrations: Self.schema.migrations + [later])], onServer: onServer)
        let output = try await target.restore(from: source)
        #expect(output.contains("The view logged_ids of a is not included"))
        #expect(output.contains("The index log_ids of a is not included"))
        #expect(!output.contains("by_body"))
        try await expectPortableObjects(in: target)
        try await target.backup()
    }

    @Test(.tags(.system)) func `types, policies and the tables of other schemas are reported`() async throws {
        let source = try await fixture(onServer: true)
        try await source.query([
            "CREATE TYPE mood AS ENUM ('good')", "CREATE POLICY own ON notes USING (id > 0)",
            "CREATE TABLE public.audit (id BIGINT)",
        ])
        let output = try await source.backup()
        #expect(output.contains("The tables in the schema public are not included"))
        let restored = try await fixture(onServer: true).restore(from: source)
        for name in ["type mood", "policy own"] {
            #expect(restored.contains("The \(name) of a is not included"))
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `a new partition gets the unique indexes of the first`(onServer: Bool) async throws {
        let schema = RowCopyTests.schema(["CREATE TABLE notes (author TEXT NOT NULL, title TEXT)"])
        let bank = PartitionedBank(try await CopyBench.fixture(schema, onServer: onServer))
        let insert: SQLQuery = "INSERT INTO notes VALUES (\(PartitionedBank.key(inSlot: 255)), 'once')"
        try await bank.run { _ in
            try await bank.query("CREATE UNIQUE INDEX titles ON notes (author, title)", at: 1)
            try await bank.query(insert, at: 1)
            try await bank.reshard("--to", "2")
            let error = await #expect(throws: SQLError.self) { try await bank.query(insert, at: 2) }
            #expect(error?.code == .uniqueViolation)
        }
    }

    @Test(.tags(.prove)) func `a new partition keeps the name of a table that is called like its schema`() async throws
    {
        let schema = RowCopyTests.schema(
            [
                "CREATE TABLE notes (author TEXT NOT NULL)",
                "CREATE TABLE my_app_accounts (id BIGINT, kind TEXT CHECK (kind = 'my_app_accounts'))",
            ], local: ["my_app_accounts"])
        let bank = PartitionedBank(try await CopyBench.fixture(schema, onServer: true))
        let insert: SQLQuery = "INSERT INTO my_app_accounts VALUES (1, 'my_app_accounts')"
        try await bank.run { _ in
            try await bank.query("CREATE UNIQUE INDEX ids ON my_app_accounts (id)", at: 1)
            try await bank.reshard("--to", "2")
            try await bank.query(insert, at: 2)
            let error = await #expect(throws: SQLError.self) { try await bank.query(insert, at: 2) }
            #expect(error?.code == .uniqueViolation)
        }
    }
}
