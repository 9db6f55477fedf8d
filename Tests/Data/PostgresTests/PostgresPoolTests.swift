import ApusPostgres
import ApusPrimitives
import ApusResilience
import ApusSQL
import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system), .serialized) struct PostgresPoolTests {
    @Test(arguments: [false, true])
    func `a cancelled or late call ends on the server, and leaves nothing`(writesTakeTurns: Bool) async throws {
        let database = try await PostgresServer.shared.open { $0.writesTakeTurns = writesTakeTurns }
        defer { database.close() }
        let slow: SQLQuery = "INSERT INTO items SELECT 1, 1 FROM pg_sleep(600)"
        let calls: [@Sendable () async throws -> Int] = [
            { try await database.execute(slow) }, { try await database.transaction { try $0.execute(slow) } },
            { try await database.query("SELECT pg_sleep(600)").count },
        ]
        for call in calls {
            let task = Task { try await call() }
            try await eventually { try await database.waiting(for: "PgSleep") == 1 }
            if !writesTakeTurns { #expect(try await database.execute("DELETE FROM items") == 0, "others pass") }
            task.cancel()
            await #expect(throws: CancellationError.self) { try await task.value }
            try await eventually { try await database.waiting(for: "PgSleep") == 0 }
        }
        await #expect(throws: ResilienceError.self) {
            try await Deadline(after: .milliseconds(50), from: TimeSource.continuous.now()).run { try await calls[1]() }
        }
        try await eventually { try await database.waiting(for: "PgSleep") == 0 }
        #expect(try await database.number("SELECT COUNT(*) FROM items") == 0)
    }

    @Test func `of two in a deadlock, one runs again`() async throws {
        let database = try await PostgresServer.shared.open { $0.parameters = ["deadlock_timeout": "20ms"] }
        defer { database.close() }
        try await database.execute("INSERT INTO items VALUES (0, 0), (1, 0)")
        let (both, runs) = (DispatchGroup(), Locked(0))
        for _ in 0...1 { both.enter() }
        try await withThrowingDiscardingTaskGroup { group in
            for id in 0...1 {
                group.addTask {
                    try await database.transaction { connection in
                        try connection.execute("UPDATE items SET amount = amount + 1 WHERE id = \(id)")
                        runs.withLock { runs in
                            runs += 1
                            if runs <= 2 { both.leave() }
                        }
                        both.wait()
                        // Swallowing the error must not hide the deadlock.
                        _ = try? connection.execute("UPDATE items SET amount = amount + 1 WHERE id = \(1 - id)")
                    }
                }
            }
        }
        #expect(try await database.number("SELECT SUM(amount) FROM items") == 4)
        #expect(runs.withLock { $0 } > 2)
    }

    @Test func `a locked table and statement_timeout say to try again`() async throws {
        let server = try await PostgresServer.shared
        let database = try await server.open { ($0.busyTimeout, $0.schema) = (.milliseconds(100), "locked") }
        defer { database.close() }
        let administrator = Task { try await server.sql("BEGIN; LOCK locked.items; SELECT pg_sleep(600);") }
        try await eventually { try await database.waiting(for: "PgSleep") == 1 }
        let locked = try await failure { try await database.execute("INSERT INTO items VALUES (1)") }
        #expect(locked?.code == .busy && locked?.retry == .soon)
        try await server.sql("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'")
        _ = await administrator.result
        let late = try await failure {
            try await database.transaction {
                try $0.execute("SET LOCAL statement_timeout = 10")
                try $0.execute("INSERT INTO items SELECT 1 FROM pg_sleep(600)")
            }
        }
        #expect(late?.code == .interrupted && late?.retry == .soon)
        #expect(try await database.number("SELECT COUNT(*) FROM items") == 0)
    }

    @Test func `those that wait share a commit, and one too many is rejected`() async throws {
        let database = try await PostgresServer.shared.open { ($0.maxConnections, $0.maxWaiting) = (1, 130) }
        let (gate, isInside) = (DispatchSemaphore(value: 0), Locked(false))
        async let holder: Void = database.read { _ in
            isInside.withLock { $0 = true }
            gate.wait()
        }
        try await eventually { isInside.withLock { $0 } }
        try await withThrowingTaskGroup(of: SQLError?.self) { group in
            for id in 0...130 {
                group.addTask {
                    try await failure { try await database.execute("INSERT INTO items VALUES (\(id), txid_current())") }
                }
            }
            #expect(try await group.next()??.code == .overloaded)
            gate.signal()
            for try await error in group { #expect(error == nil) }
        }
        try await holder
        let sizes = try await database.query("SELECT COUNT(*) FROM items GROUP BY amount ORDER BY amount")
        #expect(sizes.flatMap(\.values) == [.integer(128), .integer(2)])
        database.close()
        #expect(try await failure { try await database.query("SELECT 1") }?.code == .closed)
    }

    @Test func `a critical call gets the next connection`() async throws {
        let database = try await PostgresServer.shared.open {
            $0.maxConnections = 1
            $0.maxWait = .seconds(3_600)
        }
        defer { database.close() }
        let gate = DispatchSemaphore(value: 0)
        let started = Locked<[RequestPriority]>([])
        // An immediate task is in the queue when it first suspends.
        let holder = Task.immediate { try await database.transaction { _ in gate.wait() } }
        let calls = [RequestPriority.normal, .background, .critical].map { priority in
            RequestPriority.$current.withValue(priority) {
                Task.immediate { try await database.transaction { _ in started.withLock { $0.append(priority) } } }
            }
        }
        gate.signal()
        for call in [holder] + calls { try await call.value }
        #expect(started.withLock { $0 } == [.critical, .normal, .background])
    }

    @Test func `it makes do with the connections that the server grants, and gives them back`() async throws {
        let server = try await PostgresServer(["max_connections = 3", "superuser_reserved_connections = 0"])
        let database = try await server.open { $0.maxIdle = .seconds(1) }
        defer { database.close() }
        try await withThrowingDiscardingTaskGroup { group in
            for id in 0..<100 {
                group.addTask {
                    _ = try await database.transaction { try $0.execute("INSERT INTO items VALUES (\(id))") }
                }
            }
        }
        #expect(try await database.number("SELECT COUNT(*) FROM items") == 100)
        try await eventually { (try? await server.sql("SELECT COUNT(client_port) FROM pg_stat_activity")) == "1" }
    }

    @Test func `a body that ends its own connection is not run for ever`() async throws {
        let database = try await PostgresServer.shared.open()
        defer { database.close() }
        #expect(
            try await failure { try await database.execute("SELECT pg_terminate_backend(pg_backend_pid())") }?.code
                == .unavailable)
        #expect(try await database.number("SELECT 1") == 1)
    }
}
