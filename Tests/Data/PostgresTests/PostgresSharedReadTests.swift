import ApusPostgres
import ApusPrimitives
import ApusSQL
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct PostgresSharedReadTests {
    /// Starts the calls while a read has the only connection, so that they all wait together.
    static func waitingTogether<Value: Sendable>(
        _ count: Int, on database: PostgresDatabase, meanwhile: () -> Void = {},
        _ call: @escaping @Sendable (Int) async throws -> Value
    ) async throws -> [Task<Value, any Error>] {
        let gate = Gate()
        defer { gate.open() }
        let holder = Task { try await database.read { _ in gate.pass() } }
        try await gate.waitForArrivals()
        let tasks = (0..<count).map { index in Task.immediate { try await call(index) } }
        meanwhile()
        gate.open()
        try await holder.value
        return tasks
    }

    @Test func `reads that share a connection keep their snapshot, and do not wait for each other's bodies`()
        async throws
    {
        let server = try await PostgresServer.shared
        let database = try await server.open {
            $0.maxConnections = 1
            $0.schema = "shared_reads"
        }
        defer { database.close() }
        let gate = Gate()
        defer { gate.open() }
        let tasks = try await Self.waitingTogether(4, on: database) { index in
            try await database.read { sql in
                let before: Int? = try sql.queryValue("SELECT COUNT(*) FROM items")
                if index == 0 { gate.pass() }
                return [before, try sql.queryValue("SELECT COUNT(*) FROM items")]
            }
        }
        for task in tasks.dropFirst() { #expect(try await task.value == [0, 0]) }
        try await server.sql("INSERT INTO shared_reads.items VALUES (1, 1)")
        gate.open()
        #expect(try await tasks[0].value == [0, 0])
        #expect(try await database.read { try $0.queryValue("SELECT COUNT(*) FROM items") } == 1)
    }

    @Test func `a read that fails, writes or sets a parameter does not affect the others`() async throws {
        let database = try await PostgresServer.shared.open { $0.maxConnections = 1 }
        defer { database.close() }
        let statements: [SQLQuery] = [
            "SELECT set_config('app.tenant', 'a', true)", "SELECT CAST(1 / (random() * 0) AS TEXT)",
            "INSERT INTO items VALUES (1, 1)", "SELECT 1",
        ]
        let tasks = try await Self.waitingTogether(statements.count, on: database) { index in
            try await database.read { sql -> String? in
                // Swallowing the error must not turn it into a result.
                _ = try? sql.query(statements[index])
                return try? sql.queryValue("SELECT COALESCE(current_setting('app.tenant', true), '')")
            }
        }
        #expect(try await tasks[0].value == "a")
        #expect(try await failure { try await tasks[1].value }?.code == .invalidValue)
        #expect(try await failure { try await tasks[2].value }?.code == .readOnly)
        #expect(try await tasks[3].value == "")
    }

    @Test(arguments: [false, true])
    func `a statement that does not end lets go of those that share its round trip`(isRead: Bool) async throws {
        let database = try await PostgresServer.shared.open { $0.maxConnections = 2 }
        defer { database.close() }
        let gate = Gate()
        defer { gate.open() }
        let holder = Task { try await database.read { _ in gate.pass() } }
        try await gate.waitForArrivals()
        let tasks = try await Self.waitingTogether(2, on: database) { index in
            let query: SQLQuery = "SELECT pg_sleep(\(index * 600)) AS shared"
            return isRead
                ? try await database.read { try $0.query(query).count } : try await database.query(query).count
        }
        defer { tasks[1].cancel() }
        // Alone, the slow one keeps a connection, so the other needs the second.
        gate.open()
        try await holder.value
        #expect(try await tasks[0].value == 1)
    }
}
