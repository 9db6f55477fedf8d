import ApusObservability
import ApusPostgres
import ApusPrimitives
import ApusSQL
import SQLConformance
import TestSupport
import TestTiers
import Testing

/// What `SQLConformance` does not check of `SQLSharedTransaction`, because only a server has it.
@Suite(.tags(.system)) struct PostgresSharedTransactionTests {
    private struct Wrapped: Error {
        let cause: any Error
    }

    @Test func `bodies share their round trips, also if half of them fail`() async throws {
        let url: String = try await PostgresServer.shared.newDatabase()
        // The metric counts the round trips of the whole process.
        await #expect(processExitsWith: .success) { [url = url as String] in try await checkRoundTrips(at: url) }
    }

    @Test(arguments: ["SET LOCAL app.tenant = 'a'", "SELECT set_config('app.tenant', 'a', true)"], [false, true])
    func `the session state of a body is seen only by that body`(statement: String, wrapsErrors: Bool) async throws {
        let database = try await PostgresServer.shared.open { takeTurns(&$0) }
        defer { database.close() }
        let once = try await SQLConformance.makeOnce(on: database)
        let setters: [Int] = [1, 4]
        let results = try await SQLConformance.gathered(Array(0..<6), on: database) { (id: Int) -> Bool in
            try await once(id) { connection in
                do {
                    if setters.contains(id) { _ = try connection.query(SQLQuery(unchecked: statement)) }
                } catch {
                    if wrapsErrors { throw Wrapped(cause: error) }
                    throw error
                }
                try connection.execute(
                    "INSERT INTO effects VALUES (\(id), length(COALESCE(current_setting('app.tenant', true), '')))")
            }
        }
        for result in results { #expect(try result.get()) }
        let rows: [SQLRow] = try await database.query("SELECT seen FROM effects ORDER BY id")
        let seen: [Int] = try rows.map { try $0.decode(at: 0, as: Int.self) }
        #expect(seen == [0, 1, 0, 0, 1, 0])
        #expect(try await database.number("SELECT COUNT(*) FROM done") == 6)
    }

    @Test func `a savepoint is undone if both a deferred statement and a change of state fail in it`() async throws {
        let database = try await PostgresServer.shared.open { takeTurns(&$0) }
        defer { database.close() }
        let failing: SQLQuery = "SELECT 1 / \(0)"
        let setting: SQLQuery = "SET LOCAL app.tenant = 'a'"
        // Preparing it would take a round trip between the two.
        _ = try await database.transaction { try $0.execute(setting) }
        let hasFailed: Bool = try await database.transaction { connection -> Bool in
            let savepoints = try #require(connection as? any SQLSavepoints)
            try connection.execute("INSERT INTO items (id) VALUES (1)")
            let reason = try savepoints.inSavepoint {
                try connection.execute("INSERT INTO items (id) VALUES (2)")
                try connection.execute(each: [failing])
                try savepoints.runShared { try connection.execute(setting) }
            }
            return reason != nil
        }
        #expect(hasFailed)
        #expect(try await database.number("SELECT COUNT(*) FROM items") == 1)
    }

    @Test func `a statement whose text ends like a savepoint's does not fail the next body`() async throws {
        let database = try await PostgresServer.shared.open { takeTurns(&$0) }
        defer { database.close() }
        let hasRun = Locked<Bool>(false)
        let error = await #expect(throws: SQLError.self) {
            try await database.transaction { (connection: any SQLConnection) throws -> Void in
                let failing: SQLQuery = "SELECT 1 / \(0) AS apus_job"
                try connection.execute(each: [failing])
                _ = try (connection as? any SQLSavepoints)?.inSavepoint { hasRun.withLock { $0 = true } }
            }
        }
        #expect(error?.code == .invalidValue)
        #expect(hasRun.withLock { $0 } == false)
    }
}

/// Transactions take turns as in a component. With one connection, a statement is prepared only once.
private func takeTurns(_ settings: inout PostgresDatabase.Settings) {
    settings.maxConnections = 1
    settings.writesTakeTurns = true
    settings.allWritersTakeTurns = true
}

private func checkRoundTrips(at url: String) async throws {
    struct Rejection: Error {}
    let bodies: Int = 64
    let maxRoundTrips: Double = 0.5

    let registry = ApusObservability.bootstrap(service: "test")
    var settings = PostgresDatabase.Settings()
    takeTurns(&settings)
    let database = try await PostgresDatabase(PostgresAddress(url), settings: settings)
    defer { database.close() }
    let once = try await SQLConformance.makeOnce(on: database)
    for (round, failsHalf) in [false, false, true].enumerated() {
        let before = SQLCounts(of: "postgresql", in: registry.exposition())
        let keys: [Int] = (0..<bodies).map { round * bodies + $0 }
        let results = try await SQLConformance.gathered(keys, on: database) { (key: Int) -> Bool in
            try await once(key) { connection in
                try connection.execute("INSERT INTO effects (id) VALUES (\(key))")
                if failsHalf, key % 2 == 1 { throw Rejection() }
            }
        }
        let counts = SQLCounts(of: "postgresql", in: registry.exposition()).since(before, per: bodies)
        let successes: Int = results.compactMap { try? $0.get() }.count
        try #require(successes == (failsHalf ? bodies / 2 : bodies))
        // The first round prepares the statements.
        guard round > 0 else { continue }
        try #require(counts.roundTrips > 0 && counts.roundTrips <= maxRoundTrips, "round \(round): \(counts)")
    }
}
