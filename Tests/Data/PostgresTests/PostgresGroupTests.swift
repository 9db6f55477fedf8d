import ApusPostgres
import ApusPrimitives
import ApusSQL
import SQLConformance
import TestSupport
import TestTiers
import Testing

/// The bodies of a group start together, and their writes are sent later. None of them may be able to tell.
@Suite(.tags(.system), .serialized) struct PostgresGroupTests {
    private typealias Body = @Sendable (_ id: Int, any SQLConnection) throws -> Void

    /// Statements with the counts of the rows that they change or return in any serial order. `#` stands for the ID of the body.
    private static let counts: [[(sql: String, count: Int)]] = [
        [("UPDATE items SET n = 7 WHERE id = #", 1), ("UPDATE items SET m = 1 WHERE n = 7 AND id = #", 1)],
        [("UPDATE items SET n = 7 WHERE id = #", 1), ("DELETE FROM items WHERE n = 0 AND id = #", 0)],
        [("UPDATE items SET m = 1, N = 7 WHERE id = #", 1), (#"DELETE FROM "items" WHERE "n" = 7 AND id = #"#, 1)],
        [("UPDATE items SET (m, n) = (1, 7) WHERE id = #", 1), ("DELETE FROM ITEMS i WHERE i.n = 7 AND id = #", 1)],
        [("UPDATE doubles SET n = 7 WHERE id = #", 1), ("DELETE FROM doubles WHERE twice = 14 AND id = #", 1)],
        [("UPDATE items SET n = 7 WHERE id = #", 1), ("DELETE FROM items WHERE is_seven(items) AND id = #", 1)],
        [("UPDATE items SET n = 7 WHERE id = #", 1), ("DELETE FROM items WHERE items.is_seven AND id = #", 1)],
        [("UPDATE items SET id = id + 1000 WHERE id = #", 1), ("UPDATE items SET n = 1 WHERE id = #", 0)],
        [("DELETE FROM items WHERE id = #", 1), ("DELETE FROM items WHERE id = #", 0)],
        [("INSERT INTO plain VALUES (#), (#)", 2), ("UPDATE plain SET id = id WHERE id = #", 2)],
        [("INSERT INTO plain VALUES (#)", 1), ("DELETE FROM items WHERE id = # AND id IN (SELECT id FROM plain)", 1)],
        [
            ("INSERT INTO plain VALUES (#)", 1),
            ("DELETE FROM items USING plain p WHERE items.id = p.id AND p.id = #", 1),
        ],
        [("INSERT INTO plain VALUES (#)", 1), ("DELETE FROM items WHERE id = # AND is_plain(id)", 1)],
        [("INSERT INTO items VALUES (#) ON CONFLICT DO NOTHING", 0)],
        [("INSERT INTO items VALUES (#) ON CONFLICT (id) DO UPDATE SET n = 1 WHERE items.n = 5", 0)],
        [("DELETE FROM items WHERE id = #", 1), ("INSERT INTO items VALUES (#) ON CONFLICT DO NOTHING", 1)],
        // Triggers and rules.
        [("INSERT INTO guarded VALUES (#)", 0), ("UPDATE guarded SET id = 0 WHERE id = #", 0)],
        [("DELETE FROM guarded WHERE id = #", 0)],
        [("INSERT INTO audited VALUES (#)", 1), ("DELETE FROM plain WHERE id = #", 1)],
        [("INSERT INTO ruled VALUES (#)", 0)],
        // Cascades.
        [("DELETE FROM parents WHERE id = #", 1), ("DELETE FROM children WHERE parent = #", 0)],
        [("UPDATE parents SET id = id + 1000 WHERE id = #", 1), ("DELETE FROM children WHERE parent = #", 0)],
        // Views and partitions.
        [("UPDATE items SET n = 7 WHERE id = #", 1), ("DELETE FROM sevens WHERE id = #", 1)],
        [("UPDATE renamed SET amount = 7 WHERE id = #", 1), ("DELETE FROM items WHERE n = 7 AND id = #", 1)],
        [("INSERT INTO whole VALUES (#)", 1), ("DELETE FROM part WHERE id = #", 1)],
        [("INSERT INTO part VALUES (#)", 1), ("DELETE FROM whole WHERE id = #", 1)],
        // Reads with the condition of a later write.
        [("SELECT n FROM items WHERE id = #", 1), ("UPDATE items SET n = 1 WHERE id = #", 1)],
        [
            ("SELECT * FROM items WHERE id = 1000 + # + 1000", 0),
            ("UPDATE items SET n = 1 WHERE id = 1000 + # + 1000", 0),
        ],
        [("SELECT n FROM items WHERE id = #", 1), ("UPDATE plain SET id = id WHERE id = #", 0)],
        [("SELECT count(*) FROM plain WHERE id = #", 1), ("DELETE FROM plain WHERE id = #", 0)],
        [("SELECT DISTINCT id FROM twins WHERE id = #", 1), ("DELETE FROM twins WHERE id = #", 2)],
        [("SELECT id FROM twins WHERE id = # LIMIT 1", 1), ("DELETE FROM twins WHERE id = #", 2)],
        [("SELECT twins.count FROM twins WHERE id = #", 1), ("DELETE FROM twins WHERE id = #", 2)],
        [
            ("SELECT m FROM items WHERE n = 0 AND id = #", 1), ("UPDATE items SET n = 7 WHERE id = #", 1),
            ("UPDATE items SET m = 1 WHERE n = 0 AND id = #", 0),
        ],
        [
            ("SELECT id FROM plain WHERE id = #", 0), ("INSERT INTO audited VALUES (#)", 1),
            ("DELETE FROM plain WHERE id = #", 1),
        ],
        [
            ("SELECT n FROM items WHERE id = #", 1), ("DELETE FROM items WHERE id = #", 1),
            ("UPDATE items SET n = 1 WHERE id = #", 0),
        ],
    ]

    private static let tables: [SQLQuery] = [
        "CREATE TABLE items (id BIGINT PRIMARY KEY, n BIGINT, m BIGINT)",
        "INSERT INTO items SELECT id, 0, 0 FROM generate_series(0, 499) id",
        "CREATE TABLE twins AS SELECT id FROM items UNION ALL SELECT id FROM items",
        "CREATE TABLE doubles (id BIGINT, n BIGINT, twice BIGINT GENERATED ALWAYS AS (n * 2) STORED)",
        "INSERT INTO doubles SELECT id, 0 FROM items",
        "CREATE TABLE plain (id BIGINT)",
        "CREATE FUNCTION is_seven(items) RETURNS BOOLEAN IMMUTABLE LANGUAGE sql AS 'SELECT $1.n = 7'",
        "CREATE FUNCTION is_plain(BIGINT) RETURNS BOOLEAN STABLE LANGUAGE sql AS 'SELECT $1 IN (SELECT id FROM plain)'",
        "CREATE TABLE guarded AS SELECT id FROM items",
        "CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'",
        "CREATE TRIGGER skip BEFORE INSERT OR UPDATE OR DELETE ON guarded FOR EACH ROW EXECUTE FUNCTION skip()",
        "CREATE TABLE audited (id BIGINT)",
        """
        CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN INSERT INTO plain VALUES (NEW.id); RETURN NULL; END'
        """,
        "CREATE TRIGGER audit AFTER INSERT ON audited FOR EACH ROW EXECUTE FUNCTION audit()",
        "CREATE TABLE ruled (id BIGINT)", "CREATE RULE ignore AS ON INSERT TO ruled DO INSTEAD NOTHING",
        "CREATE TABLE parents (id BIGINT PRIMARY KEY)", "INSERT INTO parents SELECT id FROM items",
        "CREATE TABLE children (parent BIGINT REFERENCES parents ON DELETE CASCADE ON UPDATE CASCADE)",
        "INSERT INTO children SELECT id FROM items",
        "CREATE VIEW sevens AS SELECT id FROM items WHERE n = 7",
        "CREATE VIEW renamed AS SELECT id, n AS amount FROM items",
        "CREATE TABLE whole (id BIGINT) PARTITION BY RANGE (id)", "CREATE TABLE part PARTITION OF whole DEFAULT",
    ]

    /// Runs a group that prepares the statements, another group, and a lone body. Their IDs are `first..<first + 9`.
    @discardableResult
    private func runInGroups(on bank: Bank, from first: Int = 0, _ body: @escaping Body) async throws
        -> [Result<Void, any Error>]
    {
        var results: [Result<Void, any Error>] = []
        for ids in [0..<4, 4..<8, 8..<9] {
            results += try await SQLConformance.gathered(ids.map { first + $0 }, on: bank.database) { id in
                try await bank.database.transaction { try body(id, $0) }
            }
        }
        return results
    }

    @Test func `every run of a body gets the real count of each write`() async throws {
        let bank = try await Bank(statements: Self.tables)
        defer { bank.close() }
        let wrong = Locked<Set<String>>([])
        for (index, statements) in Self.counts.enumerated() {
            let results = try await runInGroups(on: bank, from: index * 10) { id, sql in
                for (text, expected) in statements {
                    let parts = text.split(separator: "#", omittingEmptySubsequences: false)
                        .map { SQLQuery(unchecked: String($0)) }
                    let query: SQLQuery = parts.dropFirst().reduce(parts[0]) { "\($0)\(id)\($1)" }
                    let count = try text.hasPrefix("SELECT") ? sql.query(query).count : sql.execute(query)
                    if count != expected { wrong.withLock { _ = $0.insert("case \(index): \(count) for \(text)") } }
                }
            }
            for result in results { try result.get() }
        }
        #expect(wrong.withLock { $0.sorted() } == [])
    }

    @Test(arguments: ["id >= 0", "id IN (SELECT id FROM plain LIMIT 1)"])
    func `a loop that deletes until nothing is left ends, and its counts add up to an earlier read`(condition: String)
        async throws
    {
        let bank = try await Bank(statements: ["CREATE TABLE plain (id BIGINT)", "INSERT INTO plain VALUES (100)"])
        defer { bank.close() }
        let wrong = Locked<[String]>([])
        let results = try await runInGroups(on: bank) { id, sql in
            let found: Int = try sql.queryValue("SELECT COUNT(*) FROM plain") ?? 0
            var deleted = 0
            while deleted <= found {
                let count = try sql.execute("DELETE FROM plain WHERE \(SQLQuery(unchecked: condition))")
                if count == 0 { break }
                deleted += count
            }
            if deleted != found { wrong.withLock { $0.append("deleted \(deleted) of \(found)") } }
            for row in 0...id % 3 { try sql.execute("INSERT INTO plain VALUES (\(row))") }
        }
        for result in results { try result.get() }
        #expect(wrong.withLock { $0 } == [])
    }

    @Test func `a count is real after another replica has added a trigger`() async throws {
        let bank = try await Bank(statements: ["CREATE TABLE plain (id BIGINT)"])
        let other = try await Bank(beside: bank)
        defer { for each in [bank, other] { each.close() } }
        let insert: @Sendable (Int) async throws -> Int = { id in
            try await bank.database.transaction { try $0.execute("INSERT INTO plain VALUES (\(id))") }
        }
        func counts() async throws -> [Int] {
            try await SQLConformance.gathered([1, 2, 3], on: bank.database, calling: insert).map { try $0.get() }
        }
        for _ in 0..<2 { #expect(try await counts() == [1, 1, 1]) }
        try await other.database.execute(
            "CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'")
        try await other.database.execute(
            "CREATE TRIGGER skip BEFORE INSERT ON plain FOR EACH ROW EXECUTE FUNCTION skip()")
        #expect(try await insert(4) == 0)
        #expect(try await counts() == [0, 0, 0])
    }

    @Test func `a write that fails throws at its own statement, as it does in a transaction of its own`() async throws {
        struct Caught: Error {
            let error: SQLError
        }
        let bank = try await Bank(statements: ["CREATE TABLE cards (account BIGINT REFERENCES accounts, pin SMALLINT)"])
        let plain = try await Bank(beside: bank) { $0.writesTakeTurns = false }
        defer { for each in [bank, plain] { each.close() } }
        let failing: [SQLQuery] = [
            "INSERT INTO accounts VALUES (\(1), \(1))", "INSERT INTO accounts VALUES (\(500), \(Int?.none))",
            "INSERT INTO accounts VALUES (\(500), \(-1))", "INSERT INTO cards VALUES (\(500), \(1))",
            "INSERT INTO cards VALUES (\(1), \(100_000))", "INSERT INTO nowhere VALUES (\(1))",
            "UPDATE accounts SET cents = \(-1) WHERE id = \(1)", "UPDATE accounts SET id = \(2) WHERE id = \(1)",
        ]
        for (index, statement) in failing.enumerated() {
            let expected = try #require(try await failure { try await plain.database.execute(statement) })
            let results = try await runInGroups(on: bank, from: index * 10 + 10) { id, sql in
                try sql.execute("UPDATE accounts SET cents = cents + 1 WHERE id = \(id)")
                guard id % 2 == 0 else { return }
                do { try sql.execute(statement) } catch let error as SQLError { throw Caught(error: error) }
                // A body that was allowed to go on must not decide the outcome.
                if id % 4 == 0 { throw Bank.Rejection() }
            }
            for (offset, result) in results.enumerated() {
                if offset % 2 == 0 {
                    let caught = #expect(throws: Caught.self, "\(statement.sql)") { try result.get() }
                    #expect(caught?.error.description == expected.description)
                } else {
                    try result.get()
                }
                #expect(try await bank.gain(of: index * 10 + 10 + offset) == offset % 2)
            }
        }
    }

    @Test func `of the bodies that insert one key, or spend the same money, only one succeeds`() async throws {
        let bank = try await Bank()
        defer { bank.close() }
        let inserts = try await runInGroups(on: bank) { id, sql in
            try sql.execute("INSERT INTO accounts VALUES (\(500 + id / 4), \(id))")
        }
        let collisions = inserts.count { result in
            if case .failure(let error as SQLError) = result { error.code == .uniqueViolation } else { false }
        }
        #expect(collisions == 6)
        let transfers = try await runInGroups(on: bank) { id, sql in
            try Bank.transfer(from: id / 4, to: 100, cents: Bank.openingCents, on: sql)
        }
        let rejections = transfers.count { if case .failure(is Bank.Rejection) = $0 { true } else { false } }
        #expect(rejections == 6)
        #expect(try await bank.gain(of: 100) == 3 * Bank.openingCents)
    }

    @Test func `single insertions share a statement, and each has its own count or error`() async throws {
        let bank = try await Bank(statements: [
            "CREATE TABLE notes (id BIGINT PRIMARY KEY, body TEXT CHECK (body <> ''))",
            "CREATE TABLE nodes (id BIGINT PRIMARY KEY, parent BIGINT REFERENCES nodes)",
        ])
        defer { bank.close() }
        func outcomes(of ids: Range<Int>, _ insertion: @escaping @Sendable (Int) -> SQLQuery) async throws -> [String] {
            try await SQLConformance.gathered(Array(ids), on: bank.database) { id in
                try await bank.database.execute(insertion(id))
            }.map { result in
                do { return "\(try result.get())" } catch { return (error as? SQLError)?.code.rawValue ?? "\(error)" }
            }
        }
        let ones = [String](repeating: "1", count: 16)
        #expect(try await outcomes(of: 0..<16) { "INSERT INTO notes VALUES (\($0), \("a"))" } == ones)
        #expect(try await bank.database.number("SELECT COUNT(DISTINCT cmin::text) FROM notes") == 1)

        let mixed = try await outcomes(of: 15..<31) { id in
            "INSERT INTO notes VALUES (\(id), \(id == 20 ? "" : id == 25 ? nil : "a"))"
        }
        var expected = ones
        expected[0] = SQLError.Code.uniqueViolation.rawValue
        expected[5] = SQLError.Code.checkViolation.rawValue
        #expect(mixed == expected)
        #expect(try await bank.database.number("SELECT COUNT(*) FROM notes") == 30)

        let cycle = try await outcomes(of: 0..<2) { "INSERT INTO nodes VALUES (\($0), \(1 - $0))" }
        #expect(cycle == [String](repeating: SQLError.Code.foreignKeyViolation.rawValue, count: 2))
    }

    @Test func `bodies that only insert share a statement, and each fails as a whole`() async throws {
        let bank = try await Bank(statements: [
            "CREATE TABLE notes (id BIGINT PRIMARY KEY, body TEXT CHECK (body <> ''))"
        ])
        defer { bank.close() }
        func failures(of ids: Range<Int>, emptyAt bad: Int? = nil) async throws -> [SQLError.Code] {
            try await SQLConformance.gathered(Array(ids), on: bank.database) { id in
                try await bank.database.transaction { sql in
                    for row in [2 * id, 2 * id + 1] {
                        try sql.execute("INSERT INTO notes VALUES (\(row), \(row == bad ? "" : "a"))")
                    }
                }
            }.compactMap { if case .failure(let error as SQLError) = $0 { error.code } else { nil } }
        }
        #expect(try await failures(of: 0..<16).isEmpty)
        #expect(try await bank.database.number("SELECT COUNT(DISTINCT cmin::text) FROM notes") < 16)
        #expect(try await failures(of: 15..<31, emptyAt: 41) == [.uniqueViolation, .checkViolation])
        #expect(try await bank.database.number("SELECT COUNT(*) FROM notes") == 60)
        #expect(try await bank.database.number("SELECT COUNT(*) FROM notes WHERE id = 40") == 0)
    }

    @Test(arguments: [1, 3, 16], [false, true])
    func `bodies that overwrite what they have read lose no update`(accounts: Int, isShared: Bool) async throws {
        let bank = try await Bank()
        defer { bank.close() }
        let once = try await SQLConformance.makeOnce(on: bank.database)
        let results = try await SQLConformance.gathered(Array(0..<48), on: bank.database) { id in
            let increment: @Sendable (any SQLConnection) throws -> Void = { sql in
                let cents: Int = try sql.queryValue("SELECT cents FROM accounts WHERE id = \(id % accounts)") ?? 0
                try sql.execute("UPDATE accounts SET cents = \(cents + 1) WHERE id = \(id % accounts)")
            }
            if isShared { _ = try await once(id, increment) } else { try await bank.database.transaction(increment) }
        }
        for result in results { try result.get() }
        for account in 0..<accounts { #expect(try await bank.gain(of: account) == 48 / accounts) }
    }

    @Test(arguments: [false, true])
    func `a rejection undoes only its own writes`(readsItsWrites: Bool) async throws {
        let bank = try await Bank()
        defer { bank.close() }
        let results = try await runInGroups(on: bank) { id, sql in
            try Bank.transfer(from: id, to: 100, on: sql)
            if readsItsWrites { _ = try sql.query("SELECT cents FROM accounts WHERE id = \(100)") }
            if id % 3 == 1 { throw Bank.Rejection() }
        }
        for (id, result) in results.enumerated() {
            if id % 3 == 1 { #expect(throws: Bank.Rejection.self) { try result.get() } } else { try result.get() }
            #expect(try await bank.gain(of: id) == (id % 3 == 1 ? 0 : -1))
        }
        #expect(try await bank.gain(of: 100) == 6)
        #expect(try await bank.database.number("SELECT COUNT(*) FROM transfers") == 6)
    }

    @Test(arguments: [
        "SELECT note()", "SELECT * FROM noting", "SELECT n FROM note() n",
        "WITH noted AS (INSERT INTO plain VALUES (1) RETURNING id) SELECT id FROM noted",
    ])
    func `a query that writes takes effect once`(query: String) async throws {
        let bank = try await Bank(statements: [
            "CREATE TABLE plain (id BIGINT)",
            "CREATE FUNCTION note() RETURNS BIGINT LANGUAGE sql AS 'INSERT INTO plain VALUES (1) RETURNING id'",
            "CREATE VIEW noting AS SELECT note()",
        ])
        defer { bank.close() }
        let results = try await runInGroups(on: bank) { id, sql in
            _ = try sql.query(SQLQuery(unchecked: query))
            if id == 5 { throw Bank.Rejection() }
        }
        #expect(results.count { (try? $0.get()) != nil } == 8)
        #expect(try await bank.database.number("SELECT COUNT(*) FROM plain") == 8)
    }

    @Test func `a body that draws from a sequence draws once, and stores the value that it got`() async throws {
        let bank = try await Bank(statements: ["CREATE SEQUENCE numbers", "CREATE TABLE plain (id BIGINT PRIMARY KEY)"])
        defer { bank.close() }
        let skipped = try await bestOfTries(goal: 0) {
            try await bank.database.execute("DELETE FROM plain")
            let before = try await bank.database.transaction { try $0.queryValue("SELECT nextval('numbers')") ?? 0 }
            let results = try await runInGroups(on: bank) { _, sql in
                let number: Int = try sql.queryValue("SELECT nextval('numbers')") ?? 0
                try sql.execute("INSERT INTO plain VALUES (\(number))")
            }
            for result in results { try result.get() }
            return try await bank.database.number("SELECT MAX(id) FROM plain") - before - results.count
        }
        #expect(skipped == 0)
    }
}
