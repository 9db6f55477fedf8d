import ApusPostgres
import ApusSQL
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct PostgresArrayTests {
    private static let table: SQLQuery =
        "CREATE TABLE notes (id BIGINT PRIMARY KEY, sent TEXT DEFAULT current_query(), tag UUID, day DATE, small INT4)"

    private func open(_ change: (inout PostgresDatabase.Settings) -> Void = { _ in }) async throws -> PostgresDatabase {
        let database = try await PostgresServer.shared.open { change(&$0) }
        try await database.execute(Self.table)
        return database
    }

    @Test func `each simple shape reaches the server as one statement`() async throws {
        let database = try await open()
        defer { database.close() }
        let sent = try await database.transaction { connection in
            try connection.execute(each: 1...2) { "INSERT INTO notes (id) VALUES (\($0))" }
            try connection.execute(each: 3...4) {
                "INSERT INTO notes (id) VALUES (\($0)) ON CONFLICT (id) DO UPDATE SET small = 1"
            }
            return try [
                connection.query(each: 1...4) { "SELECT sent FROM notes WHERE id = \($0)" },
                connection.query(each: 1...2) { "SELECT current_query() FROM notes WHERE id = \($0)" },
                connection.query(each: 1...2) {
                    "UPDATE notes SET small = 2 WHERE id = \($0) RETURNING current_query()"
                },
                connection.query(each: 1...2) { "DELETE FROM notes WHERE id = \($0) RETURNING current_query()" },
            ].joined().joined().map { try $0.decode(at: 0, as: String.self) }
        }
        #expect(sent.count == 10)
        #expect(sent.filter { !$0.contains("unnest") } == [])
    }

    @Test func `values of other types are converted, and two spellings of one key both count`() async throws {
        let database = try await open()
        defer { database.close() }
        let tag = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
        let rows = try await database.transaction { connection in
            try connection.execute(each: [(1, tag), (2, nil)]) {
                "INSERT INTO notes (id, tag, day, small) VALUES (\($0), \($1), \("2024-02-29"), \($0))"
            }
            try connection.execute(each: [tag, tag.uppercased()]) {
                "UPDATE notes SET small = small + 10 WHERE tag = \($0)"
            }
            return try connection.query("SELECT tag, day, small FROM notes ORDER BY id").map(\.values)
        }
        #expect(rows == [[.text(tag), .text("2024-02-29"), .integer(21)], [.null, .text("2024-02-29"), .integer(2)]])
    }

    @Test func `a statement that the server rejects in the form for arrays still runs`() async throws {
        let database = try await open()
        defer { database.close() }
        try await database.transaction { connection in
            try connection.execute(each: 1...3) { "INSERT INTO notes (id, sent) VALUES (\($0), DEFAULT)" }
        }
        #expect(try await database.number("SELECT COUNT(*) FROM notes") == 3)
    }

    @Test(arguments: [0, 20_000])
    func `a generic plan looks each item up by the index`(rows: Int) async throws {
        let database = try await open { $0.parameters = ["plan_cache_mode": "force_generic_plan"] }
        defer { database.close() }
        try await database.execute("INSERT INTO notes (id, sent) SELECT generate_series(1, \(rows)), ''")
        let scans: SQLQuery = "SELECT pg_stat_get_xact_numscans(CAST('notes' AS regclass))"
        let counts = try await database.transaction { connection in
            let before = try connection.query(scans)
            _ = try connection.query(each: 1...100) { "SELECT small FROM notes WHERE id = \($0)" }
            try connection.execute(each: 1...100) { "UPDATE notes SET small = 1 WHERE id = \($0)" }
            try connection.execute(each: 1...100) { "DELETE FROM notes WHERE id = \($0)" }
            return [before, try connection.query(scans)]
        }
        #expect(counts[0] == counts[1])
    }
}
