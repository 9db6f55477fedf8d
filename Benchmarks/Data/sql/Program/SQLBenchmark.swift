import ApusPostgres
import ApusSQL

/// usage: sql-benchmark URL select|update statement|body CLIENTS SECONDS; on the tables of `pgbench -i -s 1`.
@main
struct SQLBenchmark {
    static func main() async throws {
        let words = CommandLine.arguments
        guard words.count == 6, let clients = Int(words[4]), let seconds = Int(words[5]) else {
            return print("see Benchmarks/Data/sql/run.py")
        }
        let (writes, isBody) = (words[2] == "update", words[3] == "body")
        let database = try await PostgresDatabase(PostgresAddress(words[1]))
        let end = ContinuousClock.now + .seconds(seconds)
        let calls = try await withThrowingTaskGroup(of: Int.self) { group in
            for _ in 0..<clients {
                group.addTask {
                    var calls = 0
                    while ContinuousClock.now < end {
                        calls += try await call(database, writes: writes, isBody: isBody)
                    }
                    return calls
                }
            }
            var sum = 0
            for try await calls in group { sum += calls }
            return sum
        }
        print("rate=\(calls / seconds)")
    }

    /// - Returns: the rows read or written.
    private static func call(_ database: PostgresDatabase, writes: Bool, isBody: Bool) async throws -> Int {
        let id = Int.random(in: 1...100_000)
        if writes {
            let update: SQLQuery = "UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = \(id)"
            return try await isBody ? database.transaction { try $0.execute(update) } : database.execute(update)
        }
        let select: SQLQuery = "SELECT abalance FROM pgbench_accounts WHERE aid = \(id)"
        return try await (isBody ? database.read { try $0.query(select) } : database.query(select)).count
    }
}
