import ApusPrimitives
package import ApusSQL

extension SQLConformance {
    static let shared: [Check] = [
        Check(name: "a shared transaction has the results and rows of one transaction for each call") { database in
            let once = try await makeOnce(on: database)
            for seed: UInt64 in 1...4 { try await compareWithSeparate(once, on: database, seed: seed) }
        },
        Check(name: "calls share one commit, also if half of their bodies fail") { database in
            try await expectOneCommit(on: CountingDatabase(database))
        },
    ]

    /// Returns a transaction that runs one body for each key, and returns whether it has. Bodies can write to `effects`.
    package static func makeOnce(on database: any SQLDatabase) async throws -> SQLSharedTransaction<Int, Bool> {
        _ = try await database.transaction { connection -> Int in
            try connection.execute("CREATE TABLE done (id BIGINT PRIMARY KEY)")
            return try connection.execute("CREATE TABLE effects (id BIGINT NOT NULL, seen BIGINT CHECK (seen >= 0))")
        }
        let records: SQLSharedTransaction<Int, Bool>.Records = { keys, connection, run in
            let found: [[SQLRow]] = try connection.query(each: keys) { "SELECT id FROM done WHERE id = \($0)" }
            let due: [Int] = keys.indices.filter { found[$0].isEmpty }
            let haveSucceeded: [Bool] = try run(due)
            let done: [Int] = zip(due, haveSucceeded).filter { $0.1 }.map { keys[$0.0] }
            try connection.execute(each: done) { "INSERT INTO done (id) VALUES (\($0))" }
            return found.map { $0.isEmpty }
        }
        return SQLSharedTransaction<Int, Bool>(on: database, key: { "\($0)" }, records: records)
    }

    private static func compareWithSeparate(
        _ once: SQLSharedTransaction<Int, Bool>, on database: any SQLDatabase, seed: UInt64
    ) async throws {
        var random = SeededRandom(seed: seed)
        // The seed also sets the share of failures, so that some groups have none and others several.
        let endings: [Script.Ending] = Script.Ending.allCases + Array(repeating: .success, count: 24 >> Int(seed))
        var scripts: [Script] = []
        for id in 0..<24 {
            let key = Int.random(in: 0..<20, using: &random)
            scripts.append(Script(id: id, key: key, ending: endings.randomElement(using: &random) ?? .success))
        }

        var expected: [String] = []
        for script in scripts {
            let alone = Task<Bool, any Error> { try await database.transaction { try script.runOnce($0) } }
            expected.append(describe(await alone.result))
        }
        let expectedRows: [SQLRow] = try await takeRows(of: database)

        let results = try await gathered(scripts, on: database) { (script: Script) -> Bool in
            try await once(script.key) { try script.run($0) }
        }
        let found: [String] = results.map { describe($0) }
        let rows: [SQLRow] = try await takeRows(of: database)
        try expect(found == expected, "seed \(seed): \(found) instead of \(expected)")
        try expect(rows == expectedRows, "seed \(seed): \(rows) instead of \(expectedRows)")
    }

    private static func expectOneCommit(on database: CountingDatabase) async throws {
        let once = try await makeOnce(on: database)
        for failure in [Script.Ending.success, .thrownError, .deferredFailure] {
            let scripts: [Script] = (0..<32).map { Script(id: $0, key: $0, ending: $0 % 2 == 1 ? failure : .success) }
            let runs = Locked<Int>(0)
            database.transactions.withLock { $0 = 0 }
            let results = try await gathered(scripts, on: database) { (script: Script) -> Bool in
                try await once(script.key) { connection in
                    runs.withLock { $0 += 1 }
                    try script.run(connection)
                }
            }
            let successes: Int = results.count { describe($0) == "true" }
            try expect(successes == (failure == .success ? 32 : 16), "\(failure): \(successes) calls succeeded")
            // One more has held the database.
            let transactions: Int = database.transactions.withLock { $0 } - 1
            try expect(transactions == 1, "\(failure): \(transactions) transactions")
            let total: Int = runs.withLock { $0 }
            try expect(total <= (failure == .success ? 32 : 64), "\(failure): \(total) runs of 32 bodies")
            _ = try await takeRows(of: database)
        }
    }

    private static func describe(_ result: Result<Bool, any Error>) -> String {
        switch result {
        case .success(let hasRun): return "\(hasRun)"
        case .failure(let error): return (error as? SQLError)?.code.rawValue ?? "\(error)"
        }
    }

    /// Returns the rows of both tables, and deletes them.
    private static func takeRows(of database: any SQLDatabase) async throws -> [SQLRow] {
        try await database.transaction { connection -> [SQLRow] in
            let done: [SQLRow] = try connection.query("SELECT id FROM done ORDER BY id")
            let effects: [SQLRow] = try connection.query("SELECT id, seen FROM effects ORDER BY id, seen")
            try connection.execute("DELETE FROM done")
            try connection.execute("DELETE FROM effects")
            return done + effects
        }
    }
}

/// A body whose first row shows how many rows the bodies before it have left.
private struct Script: Sendable {
    enum Ending: CaseIterable {
        case success, deferredWrite, thrownError, failedStatement, swallowedFailure, deferredFailure
    }

    let id: Int
    let key: Int
    let ending: Ending

    func run(_ connection: any SQLConnection) throws {
        try connection.execute("INSERT INTO effects (id, seen) SELECT CAST(\(id) AS BIGINT), COUNT(*) FROM effects")
        switch ending {
        case .success: break
        case .deferredWrite: try connection.execute(each: [insertion(seen: 0)])
        case .thrownError: throw SQLConformance.Violation(description: "the error of \(id)")
        case .failedStatement: try connection.execute(insertion(seen: -1))
        case .swallowedFailure: _ = try? connection.execute(insertion(seen: -1))
        case .deferredFailure: try connection.execute(each: [insertion(seen: -1)])
        }
    }

    /// The reference model: a separate transaction for each call, with its own record.
    func runOnce(_ connection: any SQLConnection) throws -> Bool {
        guard try connection.execute("INSERT INTO done (id) VALUES (\(key)) ON CONFLICT DO NOTHING") == 1 else {
            return false
        }
        try run(connection)
        return true
    }

    private func insertion(seen: Int) -> SQLQuery { "INSERT INTO effects (id, seen) VALUES (\(id), \(seen))" }
}

private final class CountingDatabase: SQLDatabase {
    let transactions = Locked<Int>(0)
    private let base: any SQLDatabase

    init(_ base: any SQLDatabase) { self.base = base }

    func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await base.read(body)
    }

    func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        transactions.withLock { $0 += 1 }
        return try await base.transaction(body)
    }
}
