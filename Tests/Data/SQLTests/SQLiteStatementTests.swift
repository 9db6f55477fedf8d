import Testing

@testable import ApusSQL

@Suite struct SQLiteStatementTests {
    @Test func `only so many texts stay prepared`() {
        let texts = SQLiteKeptTexts()
        #expect(!texts.admits(String(repeating: " ", count: SQLiteKeptTexts.maxBytes + 1)))
        #expect((0..<1_000).count { texts.admits("SELECT \($0)") } == SQLiteKeptTexts.maxCount)
        #expect(texts.admits("SELECT 0"))
    }

    @Test func `a prepared statement follows its table`() async throws {
        let columns = try await SQLiteDatabase.inMemory().transaction { connection in
            try connection.execute("CREATE TABLE t AS SELECT 1 AS a")
            let before = try connection.query("SELECT * FROM t")
            try connection.execute("ALTER TABLE t ADD COLUMN b TEXT")
            return try (before + connection.query("SELECT * FROM t")).map(\.columns)
        }
        #expect(columns == [["a"], ["a", "b"]])
    }
}
