import ApusPostgres
import ApusPrimitives
import ApusSQL
import Dispatch
import TestSupport
import TestTiers
import Testing

@testable import ApusTransactions

@Suite(.timeLimit(.minutes(5))) struct WorkflowRenewalTests {
    private let time = ManualTime()
    private let isWriting = Locked(false)
    private let release = DispatchSemaphore(value: 0)

    private var now: Int64 { 1_000_000 + time.now.nanoseconds / 1_000_000 }

    private func worker(on database: any SQLDatabase) throws -> WorkflowWorker {
        var settings = WorkflowWorker.Settings()
        settings.pollInterval = .seconds(86_400)
        return try WorkflowWorker(
            database: database, owner: "one", settings: settings, time: time.source, wallClock: { now })
    }

    private func job(of bench: WorkflowBench, _ body: @escaping @Sendable () async throws -> Void) -> Workflow<
        Int, Void
    > {
        Workflow("job") { (_: Int, step) -> Void in
            try await step("work", timeout: .seconds(86_400)) { context in
                bench.call("attempt \(context.fencingToken)")
                try await body()
            }
        }
    }

    /// Blocks the first caller until the test releases it.
    private func block() {
        if !isWriting.withLock({ exchange(&$0, with: true) }) { release.wait() }
    }

    private func expiry(in database: any SQLDatabase) async throws -> Int64 {
        try await database.query("SELECT expires_at_ms FROM apus_leases").first?.decode(at: 0, as: Int64.self) ?? 0
    }

    @Test func `a job that keeps the writer of SQLite for longer than its claim lasts runs once`() async throws {
        let bench = try await WorkflowBench()
        let job = job(of: bench) {
            try await bench.database.transaction { _ in block() }
            // The next write already sees the new expiry, so no other worker has had a chance to claim the run.
            let seen: Int64? = try await bench.database.transaction {
                try $0.queryValue("SELECT expires_at_ms FROM apus_leases")
            }
            bench.call("expires at \(seen ?? 0)")
        }
        let worker = try worker(on: bench.database).with(job)
        try await worker.start(job, id: "r", input: 0)
        try await worker.running { worker in
            defer { release.signal() }
            try await eventually { isWriting.withLock { $0 } }
            try await time.waitForSleeper(until: .seconds(10) / 3)
            time.advance(by: .seconds(4))
            try await time.waitForSleeper(until: .seconds(10))
            time.advance(by: .seconds(8))
            release.signal()
            try await worker.reach("r", .completed)
        }
        #expect(bench.calls == ["attempt 1", "expires at 1022000"])
    }

    @Test func `a claim that has waited for the writer of SQLite lasts its whole time`() async throws {
        let bench = try await WorkflowBench()
        let job = job(of: bench) {
            bench.call(
                "expires at \(try await bench.database.query("SELECT due_at_ms FROM apus_workflows", as: Int64.self)[0])"
            )
        }
        let worker = try worker(on: bench.database).with(job)
        _ = try await worker.startDue(in: bench.database) { _, _ in }
        try await worker.start(job, id: "r", input: 0)
        defer { release.signal() }
        let holder = Task { try await bench.database.transaction { _ in block() } }
        try await eventually { isWriting.withLock { $0 } }
        let claiming = Task.immediate {
            try await worker.startDue(in: bench.database) { _, run in Task { await run() } }
        }
        time.advance(by: .seconds(12))
        release.signal()
        _ = try await (holder.value, claiming.value)
        try await worker.reach("r", .completed)
        #expect(bench.calls == ["attempt 1", "expires at 1022000"])
    }

    @Test(.tags(.system))
    func `a job keeps its claim while its transaction has the only connection and the turn, and signals the run`()
        async throws
    {
        let bench = try await WorkflowBench()
        var settings = PostgresDatabase.Settings()
        settings.writesTakeTurns = true
        settings.allWritersTakeTurns = true
        settings.maxConnections = 1
        let address = try await PostgresAddress(PostgresServer.shared.newDatabase())
        let database = try await PostgresDatabase(address, settings: settings)
        defer { database.close() }
        let observer = try await PostgresDatabase(address)
        defer { observer.close() }
        try await database.migrate(WorkflowWorker.migrations)
        let job = job(of: bench) {
            try await PostgresDatabase.$excludesOthers.withValue(true) {
                try await database.transaction { connection in
                    let row = WorkflowRow(id: "r", connection: connection, now: now)
                    _ = try row.addSignal("more", payload: "1", key: nil, maxWaiting: 10)
                    _ = try connection.query("SELECT 1")
                    block()
                }
            }
        }
        let worker = try worker(on: database).with(job)
        try await worker.start(job, id: "r", input: 0)
        try await worker.running { worker in
            defer { release.signal() }
            try await eventually { isWriting.withLock { $0 } }
            for round in 0..<3 {
                try await time.waitForSleeper(until: .seconds(4 * round) + .seconds(10) / 3)
                time.advance(by: .seconds(4))
                try await eventually { try await expiry(in: observer) == now + 10_000 }
            }
            release.signal()
            try await worker.reach("r", .completed)
        }
        #expect(bench.calls == ["attempt 1"])
    }
}
