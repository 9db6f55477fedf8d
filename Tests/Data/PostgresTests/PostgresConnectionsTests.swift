import ApusPostgres
import ApusPrimitives
import ApusSQL
import Dispatch
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system), .serialized) struct PostgresConnectionsTests {
    /// A user of the shared server with a database and a budget.
    private final class Tenant: Sendable {
        let server: PostgresServer
        let name = "u\(UInt64.random(in: 0 ... .max))"
        let budget: PostgresConnections
        private let opened = Locked<[PostgresDatabase]>([])

        init(budget limit: Int, granted: Int = -1) async throws {
            server = try await PostgresServer.shared
            budget = PostgresConnections(limit: limit)
            try await server.sql(
                "CREATE ROLE \(name) LOGIN PASSWORD 'p' CONNECTION LIMIT \(granted); GRANT CREATE ON DATABASE postgres TO \(name)"
            )
        }

        deinit { for database in opened.withLock({ $0 }) { database.close() } }

        var url: String { server.url(as: "\(name):p") }

        func open(at address: String? = nil, _ change: (inout PostgresDatabase.Settings) -> Void = { _ in })
            async throws -> PostgresDatabase
        {
            let database = try await server.open(at: address ?? url) {
                $0.connections = budget
                $0.writesTakeTurns = true
                change(&$0)
            }
            opened.withLock { $0.append(database) }
            return database
        }

        func sessions(where condition: String = "TRUE") async throws -> String {
            try await server.sql("SELECT count(*) FROM pg_stat_activity WHERE usename = '\(name)' AND \(condition)")
        }
    }

    /// The values that `changes` has reported.
    private struct Follower: Sendable {
        let seen: Locked<[String?]>
        let task: Task<Void, any Error>

        static func start(
            _ database: PostgresDatabase, _ channel: String, every interval: Duration = .seconds(3_600),
            after: @escaping @Sendable () async throws -> Void = {}
        ) -> Follower {
            let seen = Locked<[String?]>([])
            let task = Task {
                try await database.changes(on: channel, pollingEvery: interval) { payload in
                    seen.withLock { $0.append(payload) }
                    try await after()
                }
            }
            return Follower(seen: seen, task: task)
        }

        func waitForPayload(_ payload: String, on channel: String, of database: PostgresDatabase) async throws {
            try await eventually {
                try await database.execute("SELECT pg_notify(\(channel), \(payload))")
                return seen.withLock { $0.contains(payload) }
            }
        }
    }

    @Test(arguments: [(4, -1), (6, -1), (6, 2), (6, 1)])
    func `twelve busy schemas reuse the connections of a budget`(limit: Int, granted: Int) async throws {
        let tenant = try await Tenant(budget: limit, granted: granted)
        let reserved = try await tenant.open { $0.usesReservedConnection = true }
        let follower = Follower.start(reserved, tenant.name)
        var databases = [reserved]
        for number in 1...12 {
            // The completed address leads to the same connections.
            let database = try await tenant.open(at: number == 1 ? reserved.address.secretURL : nil) {
                $0.parameters = ["application_name": "n\(number)"]
                if number % 3 == 0 { $0.parameters["work_mem"] = "\(number)00kB" }
            }
            databases.append(database)
        }
        let processes = Locked<Set<Int>>([])
        try await withThrowingDiscardingTaskGroup { group in
            for (number, database) in databases.enumerated().dropFirst() {
                group.addTask {
                    for round in 0..<8 {
                        _ = try await failure {
                            try await database.transaction {
                                try $0.execute("INSERT INTO items VALUES (\(number), 1 / \(round % 4))")
                            }
                        }
                        let row = try await database.read {
                            try $0.query(
                                "SELECT pg_backend_pid(), current_setting('application_name'), current_setting('work_mem')"
                            )[0]
                        }
                        let process: Int = try row.decode(at: 0)
                        processes.withLock { _ = $0.insert(process) }
                        #expect(row.values[1] == .text("n\(number)"))
                        #expect(row.values[2] == .text(number % 3 == 0 ? "\(number)00kB" : "4MB"))
                    }
                    #expect(try await database.number("SELECT SUM(id) FROM items") == 6 * number)
                }
            }
        }
        #expect(processes.withLock { $0.count } <= limit)
        if granted < 0 { #expect(try await Int(tenant.sessions()) ?? .max <= limit) }
        #expect(try await reserved.number("SELECT COUNT(*) FROM items") == 0)
        follower.task.cancel()
    }

    @Test func `a lease and a held transaction do not wait for others, and idle connections close`() async throws {
        let tenant = try await Tenant(budget: 4)
        var databases: [PostgresDatabase] = []
        for number in 0..<3 {
            let database = try await tenant.open {
                $0.usesReservedConnection = number == 0
                // Only such transactions can take every shared connection.
                $0.writesTakeTurns = false
                $0.maxIdle = .milliseconds(200)
                $0.maxWait = .seconds(3_600)
            }
            databases.append(database)
        }
        let (gate, inside) = (DispatchSemaphore(value: 0), Locked<[Int]>([]))
        let blockers = [1, 1, 1, 1, 2, 2].map { [databases] number in
            Task.immediate {
                try await databases[number].transaction { _ in
                    inside.withLock { $0.append(number) }
                    gate.wait()
                }
            }
        }
        try await eventually { inside.withLock { $0.count } == 3 }
        #expect(try await databases[0].number("SELECT 1") == 1)
        #expect(try await PostgresDatabase.$use.withValue(.held) { try await databases[1].number("SELECT 1") } == 1)
        #expect(inside.withLock { $0.sorted() } == [1, 1, 2])
        for _ in blockers { gate.signal() }
        for blocker in blockers { try await blocker.value }
        try await eventually { try await tenant.sessions() == "0" }
    }

    @Test func `calls that wait for locks leave a connection to end them, and an index is built`() async throws {
        let tenant = try await Tenant(budget: 4)
        let reserved = try await tenant.open { $0.usesReservedConnection = true }
        let follower = Follower.start(reserved, tenant.name)
        try await follower.waitForPayload("a", on: tenant.name, of: reserved)
        let databases = [try await tenant.open(), try await tenant.open(), try await tenant.open()]
        let gate = DispatchSemaphore(value: 0)
        let blockers = PostgresDatabase.$use.withValue(.blocking) {
            databases.map { database in Task.immediate { try await database.transaction { _ in gate.wait() } } }
        }
        #expect(try await databases[0].number("SELECT 1") == 1)
        for _ in blockers { gate.signal() }
        for blocker in blockers { try await blocker.value }
        try await databases[0].migrate([
            SQLMigration("index", group: "more", statements: ["CREATE INDEX CONCURRENTLY by_id ON items (id)"])
        ])
        follower.task.cancel()
    }

    @Test func `a mistake of one database affects no other, and errors name the limit`() async throws {
        let tenant = try await Tenant(budget: 4)
        let database = try await tenant.open()
        #expect(try await failure { try await tenant.open { $0.parameters = ["work_mem": "much"] } } != nil)
        #expect(try await database.number("SELECT COUNT(*) FROM items") == 0)
        let small = try await failure { try await tenant.open { $0.connections = PostgresConnections(limit: 3) } }
        #expect(small?.message.contains("at least 4") == true)
        let full = try await failure { try await Tenant(budget: 4, granted: 0).open() }
        #expect(full?.code == .unavailable && full?.message.contains("APUS_DATABASE_CONNECTIONS") == true)
    }

    @Test func `the users of one server share a budget`() async throws {
        let (first, second) = (try await Tenant(budget: 4), try await Tenant(budget: 4))
        let databases = [try await first.open(), try await first.open(), try await first.open(at: second.url)]
        try await withThrowingDiscardingTaskGroup { group in
            for call in 0..<60 {
                group.addTask {
                    let user: String? = try await databases[call % 3].read { try $0.queryValue("SELECT current_user") }
                    #expect(user == (call % 3 == 2 ? second : first).name)
                }
            }
        }
        try await eventually {
            let counts = [try await first.sessions(), try await second.sessions()]
            return counts.compactMap { Int($0) }.reduce(0, +) <= 4
        }
    }

    @Test func `channels share a connection that reconnects, and a slow handler delays no other`() async throws {
        let tenant = try await Tenant(budget: 4)
        let (database, other) = (try await tenant.open(), try await tenant.open())
        let (name, isStuck) = (tenant.name, Locked(false))
        let slow = Follower.start(other, name + "s") { try await eventually { !isStuck.withLock { $0 } } }
        let quick = Follower.start(database, name)
        try await slow.waitForPayload("a", on: name + "s", of: database)
        isStuck.withLock { $0 = true }
        slow.seen.withLock { $0 = [] }
        try await database.execute(
            "SELECT pg_notify(\(name + "s"), CAST(n AS text)) FROM generate_series(1, 5000) AS n")
        try await quick.waitForPayload("b", on: name, of: database)
        isStuck.withLock { $0 = false }
        try await eventually { slow.seen.withLock { $0.contains("5000") || $0.last == .some(nil) } }
        #expect(slow.seen.withLock { $0.contains(nil) && $0.count < 2_500 })
        #expect(try await tenant.sessions(where: "(query LIKE 'LISTEN%' OR query = 'SELECT')") == "1")

        quick.seen.withLock { $0 = [] }
        try await tenant.server.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '\(name)'")
        try await eventually { quick.seen.withLock { $0.contains(nil) } }
        try await quick.waitForPayload("c", on: name, of: database)
        for follower in [slow, quick] {
            follower.task.cancel()
            await #expect(throws: CancellationError.self) { try await follower.task.value }
        }
    }

    @Test func `behind a pooler, schemas stay apart and changes are polled`() async throws {
        let tenant = try await Tenant(budget: 4)
        let pooler = try await PgBouncer(before: tenant.server, ["default_pool_size = 1"])
        defer { pooler.stop() }
        let databases = [try await tenant.open(at: pooler.url()), try await tenant.open(at: pooler.url())]
        let follower = Follower.start(databases[0], tenant.name, every: .milliseconds(10))
        try await databases[0].execute("INSERT INTO items VALUES (1)")
        try await eventually { follower.seen.withLock { $0.count } > 20 }
        #expect(try await databases[1].number("SELECT COUNT(*) FROM items") == 0)
        #expect(try await databases[0].number("SELECT COUNT(*) FROM pg_listening_channels()") == 0)
        databases[0].close()
        #expect(try await failure { try await follower.task.value }?.code == .closed)
    }
}
