import ApusPrimitives

@testable import ApusApp

/// A schema with a random choice of the features that must move with a key, and random statements for it.
struct RandomSchema {
    let isOnServer: Bool
    let keys: [SQLValue]
    private(set) var schema = DatabaseSchema("accounts", migrations: [])
    private var random: SeededRandom
    private var marker = 0
    private let isPortable: Bool
    private static let odd = #""odd ?'$1 name""#

    init(seed: UInt64, isOnServer: Bool, isPortable: Bool = false) {
        var random = SeededRandom(seed: seed)
        func pick(_ options: String...) -> String { options.randomElement(using: &random)! }
        let type = pick("TEXT", "BIGINT")
        let owner = "owner \(type) NOT NULL"
        // A portable schema has the same meaning on both engines.
        let (postgres, sqlite) = (isOnServer && !isPortable, !isOnServer && !isPortable)
        let stays = pick("", "DEFERRABLE INITIALLY DEFERRED")
        let tree = pick("", "ON DELETE CASCADE", "ON DELETE RESTRICT", stays + " ")
        let favorite = pick("", "FOREIGN KEY (owner, favorite) REFERENCES notes (owner, id) \(stays)")
        let serial =
            postgres
            ? pick("BIGSERIAL", "BIGINT GENERATED ALWAYS AS IDENTITY", "BIGINT DEFAULT nextval('ids')") : "BIGINT"
        var statements: [String] = postgres ? ["CREATE SEQUENCE ids"] : []
        statements += [
            "CREATE TABLE kinds (name TEXT PRIMARY KEY)", "INSERT INTO kinds VALUES ('a'), ('b')",
            """
            CREATE TABLE accounts (\(owner) PRIMARY KEY, balance BIGINT NOT NULL DEFAULT 0, favorite BIGINT
                \(isOnServer || favorite.isEmpty ? "" : ", " + favorite))
            """,
            """
            CREATE TABLE notes (
                \(owner) REFERENCES accounts \(pick("", "ON DELETE CASCADE")), id BIGINT NOT NULL, parent BIGINT, title TEXT, place BIGINT,
                kind TEXT REFERENCES kinds, body TEXT, twice BIGINT GENERATED ALWAYS AS (2 * id) STORED,
                PRIMARY KEY (owner, id), UNIQUE (owner, title)
                \(tree.isEmpty ? "" : ", FOREIGN KEY (owner, parent) REFERENCES notes (owner, id) " + tree))
                \(sqlite ? pick("", "WITHOUT ROWID") : "")
            """,
            "CREATE UNIQUE INDEX places ON notes " + pick("(owner, place)", "(owner, place) WHERE kind = 'a'"),
            """
            CREATE TABLE tags (
                \(owner), title TEXT NOT NULL, name TEXT NOT NULL \(sqlite ? pick("", "COLLATE NOCASE") : ""), code BLOB,
                \(pick("PRIMARY KEY", "UNIQUE")) (owner, title, name),
                FOREIGN KEY (owner, title) REFERENCES notes (owner, title) ON UPDATE CASCADE ON DELETE CASCADE)
            """,
            "CREATE UNIQUE INDEX codes ON tags "
                + pick("(owner, code)", "(owner, code)", "(owner, lower(name), title)"),
            "CREATE TABLE entries (\(owner) REFERENCES accounts, id \(serial), amount BIGINT, marker BIGINT, PRIMARY KEY (owner, id))",
            """
            CREATE TABLE events (
                \(owner), number BIGINT, text TEXT, data BLOB, ratio REAL
                \(postgres ? ", price NUMERIC, flag BOOLEAN, at TIMESTAMPTZ, document JSONB, list INT[]" : ", price BIGINT"))
            """,
            """
            CREATE TABLE \(Self.odd) (
                \(owner), "a b" \(postgres ? pick("NUMERIC", "DOUBLE PRECISION", "CHAR(8)") : "REAL"), "c""d" \(isOnServer ? "BYTEA" : "BLOB"), value TEXT,
                UNIQUE (owner, "a b", "c""d"))
            """,
            "CREATE INDEX events_by_owner ON events (owner)",
        ]
        if isOnServer, !favorite.isEmpty { statements.append("ALTER TABLE accounts ADD " + favorite) }
        let add = "UPDATE accounts SET balance = balance + new.amount WHERE owner = new.owner"
        let note = "INSERT INTO events (owner, number, text) VALUES (old.owner, old.id, 'deleted')"
        if isOnServer {
            for (name, event, body) in [
                ("adding", "AFTER INSERT ON entries", add), ("noting", "AFTER DELETE ON notes", note),
                ("keeping", "BEFORE DELETE ON entries", "RAISE EXCEPTION 'entries stay'"),
            ] {
                statements += [
                    "CREATE FUNCTION \(name)() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN \(body.replacing("'", with: "''")); RETURN NULL; END'",
                    "CREATE TRIGGER \(name) \(event) FOR EACH ROW EXECUTE FUNCTION \(name)()",
                ]
            }
        } else {
            statements += [
                "CREATE TRIGGER adding AFTER INSERT ON entries BEGIN \(add); END",
                "CREATE TRIGGER noting AFTER DELETE ON notes BEGIN \(note); END",
                "CREATE TRIGGER keeping BEFORE DELETE ON entries BEGIN SELECT RAISE(ABORT, 'entries stay'); END",
            ]
        }
        // The first three keys move in a resharding to two partitions.
        let all = (1...).lazy.map { type == "TEXT" ? SQLValue.text("key \($0) é") : .integer(Int64($0)) }
        func slot(_ key: SQLValue) -> Int { (try? RowID(key, in: "").slot) ?? 0 }
        keys = Array(all.filter { slot($0) >= 128 }.prefix(3)) + Array(all.filter { slot($0) < 128 }.prefix(1))
        statements += [
            "INSERT INTO accounts (owner) VALUES ('7')",
            "INSERT INTO entries (owner, \(postgres ? "" : "id,") amount) VALUES ('7', \(postgres ? "" : "1,") 5)",
        ]

        self.isOnServer = isOnServer
        self.isPortable = isPortable
        self.random = random
        schema = DatabaseSchema(
            "accounts", migrations: [SQLMigration("1", statements: statements.map(SQLQuery.init(stringLiteral:)))])
        let tables = ["accounts", "notes", "tags", "entries", "events", "odd ?'$1 name"].map { (name: $0, id: "owner") }
        schema.partitioning = .init(tables: [PartitionedTables(tables, key: .column("owner"))])
        // A key of a few rows is then large, and takes several pages.
        schema.partitioning?.maxPageBytes = [4_000, 16_000, 60_000].randomElement(using: &self.random)!
    }

    private var hasSequence: Bool { isOnServer && !isPortable }

    /// The queries for the rows of a key. Generated IDs only give the order.
    func queries(for key: SQLValue) -> [SQLQuery] {
        let events: SQLQuery = hasSequence ? "CAST(events AS TEXT)" : "*"
        return ["accounts", "notes", "tags", Self.odd].map { "SELECT * FROM \(verbatim: $0) WHERE owner = \(key)" } + [
            "SELECT \(events) FROM events WHERE owner = \(key)",
            "SELECT row_number() OVER (ORDER BY id), amount, marker FROM entries WHERE owner = \(key)",
        ]
    }

    mutating func draw(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }

    /// Returns a transaction for one key, which may fail. Its outcome does not depend on the physical order of the rows.
    mutating func transaction(isGrowing: Bool = false) -> (key: SQLValue, statements: [SQLQuery]) {
        let key = keys[[0, 0, 0, 0, 0, 1, 1, 2, 3][draw(0...8)]]
        let own: SQLQuery = "owner = \(key)"
        let (id, other, place) = (draw(1...24), draw(1...24), draw(1...40))
        let title = ["é", "e\u{301}", "t'\"\\,{", ""][draw(0...3)] + String(draw(1...12))
        let text = String(repeating: ["x", "ü", "\\\""][draw(0...2)], count: [0, 5, 60, 300][draw(0...3)])
        let bytes: [UInt8] = [[], [0], [255, 0], [92]][draw(0...3)] + (draw(0...1) == 0 ? [] : [UInt8(draw(0...9))])
        let name = ["n", "N", "m"][draw(0...2)]
        let number: SQLValue = draw(0...3) == 0 ? .null : .text(["1.5", "2", "0.1"][draw(0...2)])
        let verb: SQLQuery = isOnServer || isPortable || draw(0...1) == 0 ? "INSERT" : "INSERT OR REPLACE"
        let titleOfNote: SQLQuery = "(SELECT title FROM notes WHERE \(own) AND id = \(id))"
        let existing: SQLQuery = "(SELECT id FROM notes WHERE \(own) AND id = \(other))"
        marker += 1
        let statements: [SQLQuery]
        switch draw(isGrowing ? 0...8 : 0...19) {
        case 0...2:
            statements = [
                """
                \(verb) INTO notes (owner, id, parent, title, place, kind, body)
                VALUES (\(key), \(id), \(existing), \(draw(0...5) == 0 ? nil : title), \(place), \(["a", "b"][draw(0...1)]), \(text))
                """
            ]
        case 3, 4: statements = ["\(verb) INTO tags VALUES (\(key), \(titleOfNote), \(name), \(bytes))"]
        case 5:
            let next: SQLQuery = hasSequence ? "DEFAULT" : "(SELECT COALESCE(MAX(id), 0) + 1 FROM entries WHERE \(own))"
            statements = ["INSERT INTO entries VALUES (\(key), \(next), \(place), \(marker))"]
        case 6, 7:
            let rest: SQLQuery =
                hasSequence
                ? #"\#(["1.50", "10.00", "NaN"][draw(0...2)]), TRUE, '2027-01-01 10:00:00.5+02', '{"b": [1.0, null]}', '{1,NULL}'"#
                : "7"
            let insertion: SQLQuery =
                "INSERT INTO events VALUES (\(key), \(id % 3 == 0 ? nil : id % 4), \(text), \(bytes), 0.1, \(rest))"
            statements = Array(repeating: insertion, count: draw(1...2))
        case 8: statements = ["\(verb) INTO \(verbatim: Self.odd) VALUES (\(key), \(number), \(bytes), \(text))"]
        case 9: statements = ["UPDATE notes SET body = \(text) WHERE \(own) AND id % 5 = \(id % 5)"]
        case 10: statements = ["UPDATE notes SET title = \(title) WHERE \(own) AND id = \(id)"]
        case 11: statements = ["UPDATE notes SET parent = \(existing) WHERE \(own) AND id = \(id)"]
        case 12:
            // It reverses the unique values of all rows, by way of temporary ones.
            statements = [
                "UPDATE notes SET place = -place WHERE \(own)", "UPDATE notes SET place = 41 + place WHERE \(own)",
            ]
        case 13: statements = ["DELETE FROM notes WHERE \(own) AND id = \(id)"]
        case 14: statements = ["UPDATE notes SET id = \(other) WHERE \(own) AND id = \(id)"]
        case 15: statements = ["UPDATE accounts SET favorite = \(existing) WHERE \(own)"]
        case 16: statements = ["DELETE FROM tags WHERE \(own) AND name = \(name) AND length(title) % 2 = \(id % 2)"]
        case 17:
            statements = ["UPDATE events SET text = \(text), ratio = ratio * 3 WHERE \(own) AND number = \(id % 4)"]
        case 18:
            statements = [
                "DELETE FROM events WHERE \(own) AND data = \(bytes)", "DELETE FROM entries WHERE \(own) AND \(id) = 1",
            ]
        default:
            let table: SQLQuery = "\(verbatim: Self.odd)"
            statements = [
                id < 8
                    ? #"DELETE FROM \#(table) WHERE \#(own) AND "c""d" = \#(bytes)"#
                    : #"UPDATE \#(table) SET value = \#(text) WHERE \#(own) AND "c""d" = \#(bytes)"#
            ]
        }
        return (key, ["INSERT INTO accounts (owner) VALUES (\(key)) ON CONFLICT DO NOTHING"] + statements)
    }
}
