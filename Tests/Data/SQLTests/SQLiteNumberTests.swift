import Foundation
import TestSupport
import Testing

@testable import ApusSQL

@Suite struct SQLiteNumberTests {
    @Test(arguments: [
        "(id TEXT PRIMARY KEY, ratio REAL, total INTEGER) WITHOUT ROWID",
        "(id TEXT, twice BIGINT AS (length(id) * 2), ratio REAL, total INTEGER)",
    ])
    func `an integer column takes no fraction, overflow or text, also from a trigger`(definition: String) async throws {
        let database = try SQLiteDatabase.inMemory()
        try await database.transaction { sql in
            try sql.execute(SQLQuery(unchecked: "CREATE TABLE counters \(definition)"))
            try sql.execute("CREATE TABLE steps (size BIGINT)")
            try sql.execute(
                "CREATE TRIGGER step AFTER INSERT ON steps BEGIN UPDATE counters SET total = total + NEW.size; END")
            try sql.execute("INSERT INTO counters (id, ratio, total) VALUES ('a', 0.5, 5)")
        }
        let rejected: [SQLQuery] = [
            "INSERT INTO steps VALUES (\(Int.max))", "UPDATE counters SET total = total * 1.1",
            "UPDATE counters SET total = id", "INSERT INTO counters (id, ratio, total) VALUES ('b', 1, 'many')",
        ]
        for query in rejected {
            let error = await #expect(throws: SQLError.self) { try await database.execute(query) }
            #expect(error?.code == .invalidValue)
        }
        try await database.execute("UPDATE counters SET total = total * 2.0, ratio = 0.25")
        #expect(try await database.query("SELECT total FROM counters", as: Int.self) == [10])
    }

    @Test func `a row that has overflowed earlier can be copied, changed and repaired`() async throws {
        let database = try SQLiteDatabase.inMemory()
        try await database.transaction { sql in
            try sql.execute("CREATE TABLE counters (name TEXT, total BIGINT)")
            try sql.insert([[.text("a"), .real(1e19)]], into: "counters", columns: ["name", "total"])
            try sql.execute("UPDATE counters SET name = 'b'")
            try sql.execute("UPDATE counters SET total = 0")
        }
        #expect(try await database.query("SELECT name, total FROM counters")[0].values == [.text("b"), .integer(0)])
    }

    @Test func `a row that has text from an earlier version can be copied, changed and repaired`() async throws {
        let database = try SQLiteDatabase.inMemory()
        try await database.transaction { sql in
            try sql.execute("CREATE TABLE counters (name TEXT, total BIGINT)")
            try sql.insert([[.text("a"), .text("many")]], into: "counters", columns: ["name", "total"])
            try sql.execute("UPDATE counters SET name = 'b'")
        }
        await #expect(throws: SQLError.self) { try await database.execute("UPDATE counters SET total = 'more'") }
        try await database.execute("UPDATE counters SET total = 0")
        #expect(try await database.query("SELECT name, total FROM counters")[0].values == [.text("b"), .integer(0)])
    }

    @Test func `text is checked against the columns that another process has changed`() async throws {
        let directory = try TemporaryDirectory()
        let database = try SQLiteDatabase(path: directory.file("a.db"))
        let other = try SQLiteDatabase(path: directory.file("a.db"))
        defer { database.close() }
        defer { other.close() }
        try await database.execute("CREATE TABLE items (code BIGINT, name TEXT)")
        try await database.execute("INSERT INTO items VALUES (1, 'a')")
        try await other.transaction { sql in
            try sql.execute("DROP TABLE items")
            try sql.execute("CREATE TABLE items (code TEXT, name TEXT)")
        }
        try await database.execute("INSERT INTO items VALUES ('b', 'b')")
        try await other.execute("ALTER TABLE items ADD COLUMN stock BIGINT")
        await #expect(throws: SQLError.self) { try await database.execute("UPDATE items SET stock = 'many'") }
    }

    @Test func `the rounding error in a stored amount ends at the scale of its column`() async throws {
        let database = try SQLiteDatabase.inMemory()
        try await database.execute("CREATE TABLE accounts (balance NUMERIC(12, 2), unscaled NUMERIC)")
        try await database.execute("INSERT INTO accounts VALUES (\(0.30000000004656613), \(0.30000000004656613))")
        let row = try await database.query("SELECT * FROM accounts")[0]
        #expect(try row.decode("balance", as: Decimal.self) == Decimal(3) / 10)
        #expect(throws: SQLError.self) { try row.decode("unscaled", as: Decimal.self) }
    }

    @Test func `beyond the bound on remembered results, none counts as exact`() {
        let audit = SQLiteNumberAudit()
        for number in 1...SQLiteNumberAudit.maxOrigins { audit.note(Double(number), as: .rounded) }
        #expect(audit.origin(of: 0.5) == nil)
        audit.note(0.25, as: .rounded)
        #expect(audit.origin(of: 0.5) != nil)
    }

    /// Each has a decimal column, so its arithmetic is replaced as far as that is safe.
    @Test(
        arguments: [
            ("10 - n - 2", 5), ("2 + n * 4 - 1", 13), ("n * 5 / 2 + 1", 8.5), ("CAST(n AS BIGINT) / 2", 1),
            ("n + 1 < 2 + n", 1), ("n - -n", 6), ("1e+1 - n", 7),
            ("n - 1. + 2", 4), ("CASE n WHEN 3 THEN n + 1 END - n + 1", 2), ("n + 1 = 4", 1), ("1 << n - 1", 4),
            ("NOT n - 3", 1), ("n || 1 + 1", 32), ("'[4]' ->> 0 + 1", 5), ("n + 1 BETWEEN 4 AND 2 + 2", 1),
            ("n + 1 alias", 4), ("COUNT(*) * 2 + (SELECT n - 1)", 4), ("'4' + n /* - 1 */", 7), ("n - 7 % 4", 0),
            ("COALESCE(n + NULL, 9)", 9), ("n IS NOT NULL + 1", 1), ("n IN (1 + 2) + 1", 2),
        ] as [(String, Double)])
    func `exact arithmetic keeps the meaning of an expression`(expression: String, expected: Double) async throws {
        let found = try await SQLiteDatabase.inMemory().transaction { sql in
            try sql.execute("CREATE TABLE t (n NUMERIC)")
            try sql.execute("INSERT INTO t VALUES (3)")
            return try sql.query(SQLQuery(unchecked: "SELECT \(expression) FROM t"), as: Double.self)
        }
        #expect(found == [expected])
    }
}
