import ApusObservability
import ApusPostgres
import ApusPrimitives
import ApusSQL
import SQLConformance
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct PostgresRoundTripTests {
    @Test func `waiting transactions share their round trips, and a hot row costs one for each body`() async throws {
        let url: String = try await Bank.server.url()
        // The metric counts the round trips of the whole process.
        await #expect(processExitsWith: .success) { [url = url as String] in try await checkRoundTrips(at: url) }
    }
}

private func checkRoundTrips(at url: String) async throws {
    let registry = ApusObservability.bootstrap(service: "test")
    let bank = try await Bank(at: url)
    defer { bank.close() }
    var excesses: [String] = []

    /// The count includes the commit of the transaction behind which the calls have gathered.
    func expect(
        _ name: String, calls: Int = 64, atMost goal: Int, _ call: @escaping @Sendable (Int) async throws -> Void
    )
        async throws
    {
        func total() -> Int { Int(SQLCounts(of: "postgresql", in: registry.exposition()).roundTrips) }
        // The first try prepares the statements.
        let best = try await bestOfTries(goal: goal) {
            var before = total()
            if calls == 1 {
                try await call(0)
            } else {
                let results = try await SQLConformance.gathered(
                    Array(0..<calls), on: bank.database, calling: call, meanwhile: { _ in before = total() })
                for result in results { try result.get() }
            }
            return total() - before
        }
        if !(1...goal).contains(best) { excesses.append("\(name): \(best) round trips instead of \(goal)") }
    }

    try await expect("a lone transfer", calls: 1, atMost: 4) { try await bank.transfer(from: $0, to: 100) }
    try await expect("64 transfers", atMost: 8) { try await bank.transfer(from: $0, to: 100 + $0) }
    try await expect("64 transfers to one account", atMost: 8) { try await bank.transfer(from: $0, to: 100) }
    try await expect("64 transfers from 32 accounts", atMost: 12) { try await bank.transfer(from: $0 / 2, to: 100) }

    let once = try await SQLConformance.makeOnce(on: bank.database)
    let lastKey = Locked(0)
    try await expect("64 bodies of a shared transaction", atMost: 14) { account in
        let key = lastKey.withLock { exchange(&$0, with: $0 + 1) }
        _ = try await once(key) { try Bank.transfer(from: account, to: 100 + account, on: $0) }
    }
    try await expect("64 such bodies from 32 accounts", atMost: 17) { call in
        let key = lastKey.withLock { exchange(&$0, with: $0 + 1) }
        _ = try await once(key) { try Bank.transfer(from: call / 2, to: 100, on: $0) }
    }

    let increments = Locked(0)
    try await expect("64 readers of a hot row", atMost: 64 + 10) { _ in
        try await bank.database.transaction { sql in
            let cents: Int = try sql.queryValue("SELECT cents FROM accounts WHERE id = \(199)") ?? 0
            try sql.execute("UPDATE accounts SET cents = \(cents + 1) WHERE id = \(199)")
        }
        increments.withLock { $0 += 1 }
    }
    try #require(try await bank.gain(of: 199) == increments.withLock { $0 })

    var settings = PostgresDatabase.Settings()
    settings.maxConnections = 1
    let single = try await PostgresDatabase(PostgresAddress(url), settings: settings)
    defer { single.close() }
    let numbers: SQLQuery = "SELECT n / 10 AS tens, n FROM generate_series(1, 30) AS n"
    let order: [SQLOrder] = [.descending("tens"), .ascending("n")]
    let cursor = try await single.page(numbers, as: Int.self, orderedBy: order, limit: 5).nextCursor
    let reads: [(name: String, calls: Int, goal: Int, call: @Sendable (Int) async throws -> Void)] = [
        ("a page", 1, 1, { _ in _ = try await single.page(numbers, as: Int.self, orderedBy: order, after: cursor) }),
        ("32 rows", 32, 1, { _ = try await single.queryOne("SELECT \($0)") }),
        ("a read", 1, 1, { n in _ = try await single.read { try $0.query("SELECT \(n)").count } }),
        (
            "32 reads of two statements", 32, 8,
            { n in
                _ = try await single.read { try $0.query("SELECT \(n)").count + $0.query("SELECT \(n)").count }
            }
        ),
    ]
    for (name, calls, goal, call) in reads {
        func total() -> Int { Int(SQLCounts(of: "postgresql", in: registry.exposition()).roundTrips) }
        let best = try await bestOfTries(goal: goal) {
            var before = 0
            let tasks = try await PostgresSharedReadTests.waitingTogether(
                calls, on: single, meanwhile: { before = total() }, call)
            for task in tasks { try await task.value }
            return total() - before
        }
        if best > goal { excesses.append("\(name): \(best) round trips instead of \(goal)") }
    }
    try #require(excesses.isEmpty, "\(excesses)")
}
