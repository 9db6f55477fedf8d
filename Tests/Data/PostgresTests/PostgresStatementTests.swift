import ApusPrimitives
import ApusSQL
import TestSupport
import TestTiers
import Testing

@testable import ApusPostgres

@Suite(.tags(.system)) struct PostgresStatementTests {
    @Test(
        arguments: [
            (
                "create table t (text text, blob Blob, real real)",
                #"create table t (text TEXT COLLATE "C", blob BYTEA, real DOUBLE PRECISION)"#
            ),
            ("ALTER TABLE t ADD COLUMN text INTEGER, ADD b BLOB", "ALTER TABLE t ADD COLUMN text BIGINT, ADD b BYTEA"),
            (#"CREATE TABLE t (a TEXT NOT NULL COLLATE "de", b TEXT[], UNIQUE (a, text))"#, nil),
            (#"CREATE TABLE t (a CHAR DEFAULT ', b TEXT' /* /* */, c TEXT */, ", d TEXT" CHAR) -- , e TEXT"#, nil),
            (#"CREATE TABLE t (a CHAR DEFAULT E'''\', b TEXT', c CHAR DEFAULT $x$, d TEXT $x$)"#, nil),
            ("CREATE TABLE t AS (SELECT text FROM u)", nil), ("ALTER TABLE IF EXISTS t DROP COLUMN text", nil),
            (#"CREATE TABLE t ("a""b" BLOB)"#, #"CREATE TABLE t ("a""b" BYTEA)"#), ("SELECT 'open", nil),
        ] as [(String, String?)])
    func `only the types of columns are rewritten`(sql: String, expected: String?) throws {
        #expect(try PostgresDialect.text(of: SQLQuery(unchecked: sql)) == expected ?? sql)
    }

    @Test func `its own types are written and read as text, with all digits`() async throws {
        let database = try await PostgresServer.shared.open()
        defer { database.close() }
        try await database.execute("CREATE TABLE own (at TIMESTAMPTZ, exact NUMERIC, data JSONB)")
        let exact = "12345678901234567890.123456789"
        try await database.execute("INSERT INTO own VALUES (\("2026-03-01T12:00:00+02:00"), \(exact), \("[1]"))")
        #expect(
            try await database.query("SELECT * FROM own")[0].values == [
                .text("2026-03-01 10:00:00+00"), .text(exact), .text("[1]"),
            ])
        let error = try await failure { try await database.execute("INSERT INTO own (at) VALUES (\("private"))") }
        #expect(error?.code == .invalidValue && error?.description.contains("private") == false)
    }

    @Test func `statements stay prepared up to the bound, and outlive a change of their table`() async throws {
        let server = try await PostgresServer.shared
        let database = try await server.open { ($0.maxConnections, $0.schema) = (1, "prepared") }
        defer { database.close() }
        for number in 0...PreparedStatements.maxCount {
            #expect(try await database.number(SQLQuery(unchecked: "SELECT \(number)")) == number)
        }
        let count: SQLQuery = "SELECT COUNT(*) FROM pg_prepared_statements"
        let before = try await database.number(count)
        for id in 1...3 { _ = try await database.query("SELECT * FROM items WHERE id = \(id)") }
        #expect(try await database.number(count) == before + 1 && before < PreparedStatements.maxCount)
        try await server.sql("ALTER TABLE prepared.items ADD more TEXT; INSERT INTO prepared.items VALUES (1)")
        #expect(try await database.query("SELECT * FROM items WHERE id = \(1)")[0].columns.count == 3)
        #expect(try await failure { try await database.query("SELECT 1 IN (\(list: 0...65_535))") }?.code == .tooBig)
    }

    @Test func `lists of many lengths share a few prepared statements`() async throws {
        let database = try await PostgresServer.shared.open { $0.maxConnections = 1 }
        defer { database.close() }
        for last in 1...64 {
            let query: SQLQuery = """
                SELECT COUNT(*) + \(100) FROM generate_series(1, 70) AS n WHERE n IN (\(list: 1...last)) AND n > \(0)
                """
            #expect(try await database.number(query) == 100 + last)
        }
        let prepared: SQLQuery = "SELECT COUNT(*) FROM pg_prepared_statements WHERE statement LIKE \("%series%")"
        #expect(try await database.number(prepared) == 7)
    }

    @Test func `a listener gets what was committed, and is notified of a gap`() async throws {
        let server = try await PostgresServer.shared
        let database = try await server.open()
        let (events, channel) = (Locked<[PostgresDatabase.Event]>([]), #"New "Orders""#)
        let listener = Task { try await database.listen(to: channel) { event in events.withLock { $0.append(event) } } }
        try await eventually { events.withLock { $0.count == 1 } }
        _ = try? await database.transaction {
            try $0.execute("SELECT pg_notify(\(channel), 'rolled back')")
            throw CancellationError()
        }
        try await database.execute("SELECT pg_notify(\(channel), \("één"))")
        try await eventually { events.withLock { $0.count == 2 } }
        try await server.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query LIKE 'LISTEN%'")
        try await eventually { events.withLock { $0.count == 3 } }
        try await database.execute("SELECT pg_notify(\(channel), 'two')")
        try await eventually { events.withLock { $0.count == 4 } }
        #expect(
            events.withLock { $0 } == [
                .listening, .notification(payload: "één"), .listening, .notification(payload: "two"),
            ])
        database.close()
        #expect(try await failure { try await listener.value }?.code == .closed)
    }
}
