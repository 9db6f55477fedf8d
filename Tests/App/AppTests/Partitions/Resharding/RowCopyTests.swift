import ApusPrimitives
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

struct RowCopyTests {
    private static let key = PartitionedBank.key(inSlot: 255)
    private static let notes: SQLQuery =
        "CREATE TABLE notes (author TEXT NOT NULL, id BIGINT NOT NULL, body TEXT, PRIMARY KEY (author, id))"

    static func schema(_ statements: [SQLQuery], local: [String] = [], adding more: [SQLMigration] = [])
        -> DatabaseSchema
    {
        var schema = DatabaseSchema(
            "accounts", migrations: ComponentTables.migrations + [SQLMigration("1", statements: statements)] + more)
        schema.partitioning = PartitionKey.user(tables: ["notes": "author"], local: local).partitioning
        return schema
    }

    private func values(_ query: SQLQuery, in stored: StoredDatabase) async throws -> [SQLValue] {
        try await stored.database.query(query).flatMap(\.values)
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]), [false, true])
    func `a large key is copied in pages, and afterwards only its changed rows`(onServer: Bool, hasKey: Bool)
        async throws
    {
        var schema = Self.schema([
            hasKey ? Self.notes : "CREATE TABLE notes (author TEXT NOT NULL, id BIGINT, body TEXT)"
        ])
        schema.partitioning?.maxPageBytes = 10_000
        let bench = try await CopyBench(schema, onServer: onServer)
        let body = String(repeating: "x", count: 3_000)
        try await bench.source.run((1...40).map { "INSERT INTO notes VALUES (\(Self.key), \($0), \(body))" })
        while try await values("SELECT 1 FROM notes", in: bench.target).isEmpty { try await bench.advance() }
        #expect(try await values("SELECT 1 FROM notes", in: bench.target).count == 24)
        try await bench.catchUp()

        try await bench.target.run(["UPDATE notes SET body = 'not copied again' WHERE id = 1"])
        try await bench.source.run(["UPDATE notes SET body = 'new' WHERE id = 2", "DELETE FROM notes WHERE id = 3"])
        bench.crash()
        try await bench.complete()
        let found = try await values("SELECT body FROM notes WHERE id < 4 ORDER BY id", in: bench.target)
        #expect(found == [.text("not copied again"), .text("new")])
    }

    @Test(.tags(.system), arguments: [false, true])
    func `both engines find the same rows of a table without a key`(fromServer: Bool) async throws {
        var schema = Self.schema(["CREATE TABLE notes (author TEXT NOT NULL, body TEXT, data BLOB)"])
        schema.partitioning?.maxPageBytes = 4_000
        let bench = try await CopyBench(schema, onServer: fromServer, to: (schema, !fromServer))
        let rows: [(String?, [UInt8]?)] = [
            ("stays", [1]), ("", []), (nil, nil), (String(repeating: "ü", count: 60), [0]),
        ]
        try await bench.source.run(rows.map { "INSERT INTO notes VALUES (\(Self.key), \($0.0), \($0.1))" })
        try await bench.catchUp()
        for (body, _) in rows.dropFirst() {
            try await bench.source.run([
                "DELETE FROM notes WHERE \(MovedTable.matching(["body"], [body.map(SQLValue.text) ?? .null]))"
            ])
            try await bench.catchUp()
        }
        #expect(try await values("SELECT body FROM notes", in: bench.target) == [.text("stays")])
    }

    @Test(arguments: ["(author, title)", "(author, lower(title))", "(author, title) WHERE id > 0"])
    func `a row that SQLite replaces without a trigger is deleted in the copy`(index: String) async throws {
        var schema = Self.schema([
            Self.notes, "ALTER TABLE notes ADD COLUMN title TEXT",
            "CREATE UNIQUE INDEX titles ON notes \(verbatim: index)",
        ])
        schema.partitioning?.maxPageBytes = 4_000
        let bench = try await CopyBench(schema, onServer: false)
        try await bench.source.run((1...3).map { "INSERT INTO notes VALUES (\(Self.key), \($0), '', \($0))" })
        try await bench.catchUp()
        try await bench.source.run([
            "INSERT OR REPLACE INTO notes VALUES (\(Self.key), 4, '', 1)", "DELETE FROM notes WHERE id = 4",
        ])
        try await bench.complete()
        #expect(try await values("SELECT id FROM notes ORDER BY id", in: bench.target) == [.integer(2), .integer(3)])
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `fencing tokens move, and a table that is altered by hand stops the copy`(onServer: Bool) async throws {
        let bench = try await CopyBench(Self.schema([Self.notes]), onServer: onServer)
        try await bench.source.run(["INSERT INTO notes VALUES (\(Self.key), 1, 'a')"])
        for number in [5, 9] as [Int64] {
            try await bench.source.database.transaction(fencedBy: FencingToken(lock: "l", number: number)) { _ in }
            try await bench.catchUp()
            #expect(try await values("SELECT token FROM apus_fences", in: bench.target) == [.integer(number)])
        }
        try await bench.source.run(["ALTER TABLE notes ADD COLUMN color TEXT DEFAULT 'red'"])
        await expectAppError("lacks the column notes.color") { try await bench.catchUp() }
        try await bench.target.run(["ALTER TABLE notes ADD COLUMN color TEXT"])
        try await bench.catchUp()
        #expect(try await values("SELECT color FROM notes", in: bench.target) == [.text("red")])
    }

    @Test(.tags(.system), arguments: [false, true].prefix(Search.count(1, of: 2)))
    func `slots wait while a deploy has migrated one side, and lose no write to the new column`(onServer: Bool)
        async throws
    {
        let table: SQLQuery = "CREATE TABLE notes (author TEXT NOT NULL, body TEXT, unused TEXT)"
        let migration = SQLMigration(
            "2", statements: ["ALTER TABLE notes ADD COLUMN color TEXT", "ALTER TABLE notes DROP COLUMN unused"])
        var fixture = try await CopyBench.fixture(Self.schema([table]), onServer: onServer)
        let old = PartitionedBank(fixture)
        fixture.schemas = [Self.schema([table], adding: [migration])]
        let new = PartitionedBank(fixture)
        try await old.run { _ in
            try await old.write(["INSERT INTO notes (author, body) VALUES (\(Self.key), 'a')"], for: Self.key)
            let pass = try await old.partition(1).enter(Self.key)
            let following = Task { try await old.reshard("--to", "2") }
            defer { following.cancel() }
            try await eventually { try await old.partition(2).servedSlots.count == 127 }
            // A process of the new version starts, and migrates the first partition.
            try await AppData(new.layout, settings: new.settings, opening: ["accounts"], logger: Logger(label: "test"))
                .close()
            try await old.query("UPDATE notes SET color = 'red'", at: 1)
            pass.end()
            try await eventually { old.output.contains("has the migration main/2, which this version does not know") }
            #expect(try await old.partition(1).serves(Self.key))
        }
        try await new.run { _ in
            try await new.reshard()
            #expect(
                try await new.query("SELECT body, color FROM notes", at: 2).map(\.values) == [
                    [.text("a"), .text("red")]
                ])
        }
    }

    @Test(.tags(.prove)) func `only the mover waits for a dump`() async throws {
        let fixture = try await CopyBench.fixture(Self.schema([Self.notes]), onServer: true)
        let bank = PartitionedBank(fixture)
        try await bank.run { _ in
            let first = try await bank.partition(1)
            let database = try #require(first.database(of: "accounts"))
            let reader = try await StoredDatabase(fixture.schemas[0], of: fixture.layout, at: fixture.settings.location)
            defer { reader.close() }
            // This is the lock that `pg_dump` takes.
            let dump = try await HeldTransaction.begin(at: reader, writes: false)
            defer { dump.rollBack() }
            try await dump.execute("LOCK TABLE notes IN ACCESS SHARE MODE")
            async let resharding: Void = bank.reshard("--to", "2")
            try await eventually { first.servedSlots.count == 128 }
            let staying: String = PartitionedBank.key(inSlot: 0)
            try await Array(1...4).mapConcurrently { writer in
                for id in 1... {
                    try await database.execute("INSERT INTO notes VALUES (\(staying), \(id * 10 + writer), '')")
                    if bank.output.contains("has locked") { return }
                    try #require(id < 20_000)
                }
            }
            dump.rollBack()
            try await resharding
        }
    }

    @Test func `reshard rejects a component with workflows, and changes nothing`() async throws {
        let run = SQLMigration(
            "2",
            statements: [
                """
                INSERT INTO apus_workflows (id, name, phase, generation, input, token, due_at_ms, created_at_ms)
                VALUES ('1', 'own', 'queued', 1, '0', 0, 0, 0)
                """
            ])
        let bank = PartitionedBank(
            try await CopyBench.fixture(Self.schema([Self.notes], adding: [run]), onServer: false))
        try await bank.run { _ in }
        await expectAppError("the runs of a `WorkflowWorker` have no partition key") {
            try await bank.reshard("--to", "2")
        }
        try await bank.reshard()
        #expect(bank.output == "Nothing to do. The partitions are: 1.\n")
    }

    @Test func `reshard rejects rows that refer to a local row which the new partition lacks`() async throws {
        let tables: [SQLQuery] = [
            "CREATE TABLE kinds (name TEXT PRIMARY KEY)",
            "CREATE TABLE notes (author TEXT NOT NULL, kind TEXT REFERENCES kinds)",
        ]
        let bank = PartitionedBank(try await CopyBench.fixture(Self.schema(tables, local: ["kinds"]), onServer: false))
        try await bank.run { _ in
            try await bank.write(
                ["INSERT INTO kinds VALUES ('a')", "INSERT INTO notes VALUES (\(Self.key), 'a')"], for: Self.key)
        }
        await expectAppError("notes refers to rows of kinds") { try await bank.reshard("--to", "2") }
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `what cannot move unchanged is named`(onServer: Bool) async throws {
        let bench = try await CopyBench(Self.schema([Self.notes]), onServer: onServer)
        func notes(_ columns: SQLQuery) -> [SQLQuery] { ["DROP TABLE notes", "CREATE TABLE notes (\(columns))"] }
        let common: [(String, [SQLQuery])] = [
            ("can refer to another key", notes("author TEXT PRIMARY KEY, friend TEXT REFERENCES notes")),
            ("likes has a foreign key", ["CREATE TABLE likes (a TEXT, b BIGINT, FOREIGN KEY (a, b) REFERENCES notes)"]),
            ("`CRDTStore`", ["CREATE TABLE apus_crdt_values (id TEXT)"]),
            ("has the migration main/9", ["INSERT INTO apus_migrations VALUES ('main', 9, '9', 0, NULL)"]),
        ]
        let sqlite: [(String, [SQLQuery])] = [
            ("the collation of notes.author", notes("author TEXT COLLATE NOCASE")),
            ("virtual table", ["CREATE VIRTUAL TABLE words USING fts5(body)"]),
        ]
        let postgres: [(String, [SQLQuery])] = [
            ("has the rule keep", ["CREATE RULE keep AS ON DELETE TO notes DO INSTEAD NOTHING"]),
            ("validate it", ["ALTER TABLE notes ADD CHECK (id > 0) NOT VALID"]),
            ("inherited tables", ["CREATE TABLE drafts () INHERITS (notes)"]),
            ("row-level security", ["ALTER TABLE notes ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY"]),
            ("large object", ["ALTER TABLE notes ADD COLUMN picture oid"]),
            ("the sequence ids has a cache", ["CREATE SEQUENCE ids CACHE 10"]),
            ("exclusion constraint", ["ALTER TABLE notes ADD EXCLUDE (id WITH =)"]),
            ("unique index", ["CREATE UNIQUE INDEX ids ON notes (id) INCLUDE (author)"]),
            (
                "the collation of notes.author",
                ["CREATE COLLATION loose (provider = icu, locale = 'und-u-ks-level2', deterministic = false)"]
                    + notes("author TEXT COLLATE loose")
            ),
        ]
        try await bench.rows(of: bench.source).validate()
        for (reason, statements) in common + (onServer ? postgres : sqlite) {
            let change = try await HeldTransaction.begin(at: bench.source, writes: true)
            defer { change.rollBack() }
            for statement in statements { try await change.execute(statement) }
            await expectAppError(reason) { [source = bench.source] in
                let component = try await change.read {
                    try PartitionRows.Component(source, database: change, isSource: false, $0)
                }
                try await PartitionRows(components: [component]).validate()
            }
        }
    }
}
