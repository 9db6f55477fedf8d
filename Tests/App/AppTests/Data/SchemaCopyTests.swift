import ApusSQL
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// Backups and moves of the schemas that users write.
struct SchemaCopyTests {
    private static let portable: DatabaseSchema = DatabaseSchema(
        "order",
        creating: [
            #"CREATE TABLE "select" ("a ""b""?" TEXT, "from" BLOB, ok BOOLEAN, ratio REAL, price NUMERIC)"#,
            "CREATE TABLE Cars (carID INTEGER PRIMARY KEY, tows INTEGER REFERENCES Cars ON DELETE RESTRICT)",
            "CREATE TABLE parked_cars (car INTEGER REFERENCES Cars, twice INTEGER GENERATED ALWAYS AS (car * 2) STORED)",
            "CREATE TABLE my_app_key (n INTEGER)",
            "CREATE VIEW towing AS SELECT carID, tows FROM Cars",
            "INSERT INTO Cars VALUES (8, NULL), (9, 8)",
        ])
    private static let writes: [SQLQuery] = [
        #"INSERT INTO "select" VALUES (\#("é\t\\N"), \#([UInt8]([0, 255])), TRUE, 0.1, 1.25), ('', NULL, NULL, NULL, 3)"#,
        "DELETE FROM Cars WHERE carID = 9", "INSERT INTO Cars VALUES (1, 2), (2, 1)",
        "INSERT INTO parked_cars (car) VALUES (2), (2)",
        """
        WITH RECURSIVE c (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM c WHERE n < \(StoredTable.pageRows))
        INSERT INTO my_app_key SELECT NULLIF(n % 3, 0) FROM c
        """,
    ]
    private static let reads: [SQLQuery] = [
        #"SELECT * FROM "select" ORDER BY 1"#, "SELECT * FROM towing ORDER BY 1", "SELECT * FROM parked_cars",
        "SELECT COUNT(*), SUM(n) FROM my_app_key",
    ]

    @Test(.tags(.system), arguments: [false, true])
    func `a backup restores to the other engine`(onServer: Bool) async throws {
        let source = try await DataFixture([Self.portable], onServer: onServer)
        let target = try await DataFixture([Self.portable], onServer: !onServer)
        try await source.query(Self.writes)
        try await source.backup()
        try await target.restore(from: source)
        #expect(try await target.query(Self.reads) == source.query(Self.reads))
        await target.expectError("foreignKeyViolation") { try await $0.query(["INSERT INTO Cars VALUES (5, 6)"]) }
        await target.expectError("already has the data") { try await $0.restore(from: source) }
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `a table with large rows among small ones is copied in pages of bounded size`(onServer: Bool) async throws {
        let schema = DatabaseSchema("a", creating: ["CREATE TABLE notes (id BIGINT PRIMARY KEY, body TEXT)"])
        let fixture = try await DataFixture([schema], onServer: onServer)
        try await fixture.query([
            """
            WITH RECURSIVE c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 110)
            INSERT INTO notes SELECT n, CASE WHEN n BETWEEN 50 AND 60 OR n > 105 THEN \(String(repeating: "x", count: 1 << 20)) END FROM c
            """
        ])
        let stored = try await StoredDatabase(schema, of: fixture.layout, at: fixture.settings.location)
        defer { stored.close() }
        let snapshot = try await HeldTransaction.begin(at: stored, writes: false)
        defer { snapshot.rollBack() }
        let table = try #require(
            try await snapshot.read { try StoredTable.all(in: stored, $0) }.first { $0.name == "notes" })
        var ids: [SQLValue] = []
        try await table.scan(in: snapshot) { rows in
            #expect(rows.count { $0[1] != .null } <= 4)
            ids += rows.map { $0[0] }
        }
        #expect(ids == (1...110).map(SQLValue.integer))
    }

    @Test(.tags(.system)) func `a running component follows moves, even if it only reads a view`() async throws {
        let files = try await DataFixture([Self.portable], onServer: false)
        let server = try await DataFixture([Self.portable], onServer: true)
        try await files.query(Self.writes)
        try await files.run { database in
            for (source, target, count) in [(files, server, 4), (server, files, 5), (files, server, 6)] {
                try await files.layout.move(from: source.settings.location, to: target.settings.location) { _ in }
                _ = try await target.layout.withDatabases(target.settings) {
                    try await $0[0].database.execute("INSERT INTO Cars VALUES (\(count), 1)")
                }
                #expect(try await database.query("SELECT * FROM towing").count == count)
            }
        }
    }

    @Test func `a copy keeps SQLite's triggers, counters and NULL keys`() async throws {
        let schema = DatabaseSchema(
            "a",
            creating: [
                "CREATE TABLE items (id INTEGER PRIMARY KEY AUTOINCREMENT)",
                "CREATE TABLE log (id TEXT PRIMARY KEY, what)",
                "CREATE TABLE pairs (a, b, PRIMARY KEY (b, a)) WITHOUT ROWID",
                "INSERT INTO pairs VALUES (1, 2), (2, 1)",
                "CREATE TRIGGER logged AFTER INSERT ON items BEGIN INSERT INTO log VALUES (NULL, '?'); END",
            ])
        try await expectSameBehavior(schema, onServer: false, reading: "SELECT * FROM pairs")
    }

    @Test(.tags(.system)) func `a copy keeps what only PostgreSQL understands`() async throws {
        let schema = DatabaseSchema(
            "a",
            creating: [
                "CREATE TYPE mood AS ENUM ('good')", "CREATE SEQUENCE numbers START 100",
                """
                CREATE TABLE items (
                    id INT GENERATED ALWAYS AS IDENTITY, "user" JSONB DEFAULT '1.0', tags TEXT[] DEFAULT '{a,b}',
                    mood mood DEFAULT 'good', amount NUMERIC DEFAULT 0.12345678901234567890123, odd REAL DEFAULT 'NaN',
                    at TIMESTAMPTZ DEFAULT '2020-01-01', number BIGINT DEFAULT nextval('numbers'))
                """,
                "CREATE TABLE log (id SERIAL) PARTITION BY RANGE (id)",
                "CREATE TABLE log_rest PARTITION OF log DEFAULT",
                "CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO log DEFAULT VALUES; RETURN NEW; END'",
                "CREATE TRIGGER logged AFTER INSERT ON items FOR EACH ROW EXECUTE FUNCTION note()",
                "CREATE MATERIALIZED VIEW moods AS SELECT 1",
            ])
        let source = try await expectSameBehavior(schema, onServer: true, reading: "SELECT * FROM moods")
        #expect(try await source.backup(to: "second").contains("a can be restored only to PostgreSQL"))
        try await DataFixture([schema], onServer: false).expectError("fail on SQLite") {
            try await $0.restore(from: source)
        }
    }

    @Test(.tags(.system)) func `a date that was restored or resharded to SQLite equals the bound one`() async throws {
        let schema = RowCopyTests.schema(["CREATE TABLE notes (author TEXT NOT NULL, at TIMESTAMPTZ)"])
        let date = Date(timeIntervalSince1970: 1_800_000_000.5)
        let insert: SQLQuery = "INSERT INTO notes VALUES (\(PartitionedBank.key(inSlot: 255)), \(date))"
        let find: SQLQuery = "SELECT 1 FROM notes WHERE at = \(date)"
        let bench = try await CopyBench(schema, onServer: true, to: (schema, false))
        try await bench.source.run([insert])
        try await bench.catchUp()
        #expect(try await bench.target.database.query(find).count == 1)

        let plain = DatabaseSchema("a", creating: ["CREATE TABLE notes (author TEXT, at TIMESTAMPTZ)"])
        let source = try await DataFixture([plain], onServer: true)
        let target = try await DataFixture([plain], onServer: false)
        try await source.query([insert])
        try await source.backup()
        try await target.restore(from: source)
        #expect(try await target.query([find])[0].count == 1)
    }

    @Test(.tags(.system)) func `no restore or move gives out the generated ID of a deleted row again`() async throws {
        let schema = DatabaseSchema(
            "a", creating: ["CREATE TABLE Items (id BIGINT GENERATED BY DEFAULT AS IDENTITY PRIMARY KEY)"])
        var lastID: Int64 = 0
        func expectNextID(in data: DataFixture) async throws {
            lastID += 1
            let rows = try await data.query(["INSERT INTO items DEFAULT VALUES RETURNING id", "DELETE FROM items"])
            #expect(rows[0] == [[.integer(lastID)]])
        }
        let first = try await DataFixture([schema], onServer: true)
        let files = try await DataFixture([schema], onServer: false)
        let server = try await DataFixture([schema], onServer: true)
        try await expectNextID(in: first)
        try await first.backup()
        try await files.restore(from: first)
        try await expectNextID(in: files)
        for (source, target) in [(files, server), (server, files)] {
            try await files.layout.move(from: source.settings.location, to: target.settings.location) { _ in }
            try await expectNextID(in: target)
        }
    }

    @Test(.tags(.system)) func `PostgreSQL normalizes dates from SQLite, and continues its IDs`() async throws {
        let schema = DatabaseSchema("a", creating: ["CREATE TABLE items (id BIGSERIAL PRIMARY KEY, at TIMESTAMP)"])
        let source = try await DataFixture([schema], onServer: false)
        let target = try await DataFixture([schema], onServer: true)
        try await source.query(["INSERT INTO items VALUES (7, '2020-01-01T10:00')"])
        try await source.backup()
        try await target.restore(from: source)
        let rows = try await target.query(["INSERT INTO items (at) SELECT at FROM items RETURNING *"])
        #expect(rows[0] == [[.integer(8), .text("2020-01-01 10:00:00")]])
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `a table or column that no migration creates fails a backup`(onServer: Bool) async throws {
        let data = try await DataFixture([DatabaseSchema("a")], onServer: onServer)
        try await data.query(["CREATE TABLE extra (n INTEGER)"])
        await data.expectError("cannot copy the table extra of a") { try await $0.backup() }
        try await data.query(["DROP TABLE extra", "ALTER TABLE notes ADD COLUMN extra INTEGER"])
        await data.expectError("cannot copy the column notes.extra of a") { try await $0.backup() }
    }

    /// Checks that an insert into `items` has the same effects in a restored copy as in the source, which it returns.
    @discardableResult
    private func expectSameBehavior(_ schema: DatabaseSchema, onServer: Bool, reading read: SQLQuery) async throws
        -> DataFixture
    {
        let source = try await DataFixture([schema], onServer: onServer)
        let target = try await DataFixture([schema], onServer: onServer)
        let insert: SQLQuery = "INSERT INTO items DEFAULT VALUES"
        try await source.query([insert, insert, "DELETE FROM items WHERE id = 2"])
        try await source.backup()
        try await target.restore(from: source)
        let statements: [SQLQuery] = [insert, "SELECT * FROM items ORDER BY 1", "SELECT * FROM log ORDER BY 1", read]
        #expect(try await target.query(statements) == source.query(statements))
        return source
    }
}
