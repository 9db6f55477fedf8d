import ApusPostgres
import ApusSQL
import ApusSharding
import Foundation

/// usage: shard-benchmark SECONDS DIRECTORY URL URL URL URL; Benchmarks/Data/shards/run.py starts the four servers.
///
/// Each figure is the median of several rounds. The variants of a table are interleaved.
@main
struct ShardBenchmark {
    typealias Call = @Sendable (_ id: Int) async throws -> Void

    static let rows = 20_000
    static let rounds = 5
    static let layout = ShardLayout(tables: [.init("items", key: "id")], keys: .integer)

    static func main() async throws {
        let words = CommandLine.arguments
        guard words.count == 7, let seconds = Double(words[1]) else {
            return print("see Benchmarks/Data/shards/run.py")
        }
        let (duration, urls) = (Duration.seconds(seconds), Array(words.dropFirst(3)))
        print("| read of one row | without the layer, µs | through it, µs | more, µs |\n| --- | --- | --- | --- |")
        for onCaller in [true, false] {
            var settings = SQLiteDatabase.Settings()
            settings.queriesOnCaller = onCaller
            let file = try SQLiteDatabase(path: "\(words[2])/\(onCaller).db", settings: settings)
            try await reads(file, onCaller ? "SQLite with `queriesOnCaller`" : "SQLite", bodies: !onCaller, duration)
        }
        try await reads(server(urls[0], "reads"), "PostgreSQL", bodies: true, duration)
        try await writes(urls, duration * 3)
    }

    private static func reads(_ database: any SQLDatabase, _ engine: String, bodies: Bool, _ duration: Duration)
        async throws
    {
        let shards = try await fill([database])
        @Sendable func select(_ id: Int) -> SQLQuery { "SELECT id, amount FROM items WHERE id = \(id)" }
        var pairs: [(String, [Call])] = [
            (
                "query",
                [{ _ = try await database.query(select($0)) }, { _ = try await shards.query(select($0), for: $0) }]
            )
        ]
        let plain: Call = { id in _ = try await database.read { try $0.query(select(id)) } }
        let layered: Call = { id in _ = try await shards.read(for: id) { try $0.query(select(id)) } }
        if bodies { pairs.append(("read", [plain, layered])) }
        for (name, calls) in pairs {
            let times = try await rates(of: calls, clients: 1, duration).map { 1e6 / $0 }
            print(
                "| \(engine), `\(name)` | "
                    + String(format: "%.1f | %.1f | %.1f |", times[0], times[1], times[1] - times[0]))
        }
    }

    private static func writes(_ urls: [String], _ duration: Duration) async throws {
        @Sendable func update(_ id: Int) -> SQLQuery { "UPDATE items SET amount = amount + 1 WHERE id = \(id)" }
        let single = try await server(urls[0], "one")
        var servers: [any SQLDatabase] = []
        for url in urls { servers.append(try await server(url, "four")) }
        let (one, four) = (try await fill([single]), try await fill(servers))
        let calls: [Call] = [
            { id in _ = try await single.transaction { try $0.execute(update(id)) } },
            { id in _ = try await one.transaction(for: id) { connection, _ in try connection.execute(update(id)) } },
            { id in _ = try await four.transaction(for: id) { connection, _ in try connection.execute(update(id)) } },
        ]
        let found = try await rates(of: calls, clients: 64, duration)
        print("\n| 64 clients update a row, with fsync | transactions a second | ratio |\n| --- | --- | --- |")
        for (name, rate) in zip(["one server, without the layer", "one shard", "four shards"], found) {
            print("| \(name) | " + String(format: "%.0f | %.2f |", rate, rate / found[0]))
        }
    }

    private static func server(_ url: String, _ schema: String) async throws -> any SQLDatabase {
        var settings = PostgresDatabase.Settings()
        settings.schema = schema
        return try await PostgresDatabase(PostgresAddress(url), settings: settings)
    }

    private static func fill(_ databases: [any SQLDatabase]) async throws -> ShardedDatabase {
        let names = databases.indices.map(String.init)
        let open: ShardedDatabase.Open = { databases[Int($0) ?? 0] }
        let table: [SQLQuery] = [
            "CREATE TABLE items (id BIGINT NOT NULL PRIMARY KEY, slot BIGINT NOT NULL, amount BIGINT NOT NULL)",
            "CREATE INDEX items_by_slot ON items (slot, id)",
        ]
        for database in databases { try await database.migrate([SQLMigration("items", statements: table)]) }
        try await ShardedDatabase.create(layout, on: names, open: open)
        let shards = try await ShardedDatabase(names, open: open)
        for (name, database) in zip(names, databases) {
            let own: [[SQLValue]] = try (0..<rows).filter { try shards.shardName(for: $0) == name }.map {
                [.integer(Int64($0)), .integer(Int64(try layout.slot(of: $0))), .integer(0)]
            }
            try await database.transaction { try $0.insert(own, into: "items", columns: ["id", "slot", "amount"]) }
        }
        return shards
    }

    /// Returns the median rate of each call, in calls per second.
    private static func rates(of calls: [Call], clients: Int, _ duration: Duration) async throws -> [Double] {
        var rates = calls.map { _ in [Double]() }
        for _ in 0..<rounds {
            for (index, call) in calls.enumerated() {
                rates[index].append(try await rate(of: call, clients: clients, duration))
            }
        }
        return rates.map { $0.sorted()[rounds / 2] }
    }

    private static func rate(of call: @escaping Call, clients: Int, _ duration: Duration) async throws -> Double {
        let start = ContinuousClock.now
        let count = try await withThrowingTaskGroup(of: Int.self) { group in
            for client in 0..<clients {
                group.addTask {
                    var count = 0
                    while ContinuousClock.now < start + duration {
                        try await call((count * clients + client) * 7_919 % rows)
                        count += 1
                    }
                    return count
                }
            }
            return try await group.reduce(0, +)
        }
        return Double(count) / (start.duration(to: .now) / .seconds(1))
    }
}
