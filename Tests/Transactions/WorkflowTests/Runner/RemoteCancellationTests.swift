import ApusPrimitives
import ApusResilience
import ApusSQL
import TestSupport
import TestTiers
import Testing

@testable import ApusTransactions

/// One worker executes a run, and another one cancels it. The clock never reaches the first renewal of the lease.
@Suite(.tags(.engines), .timeLimit(.minutes(5))) struct RemoteCancellationTests {
    private struct ReadCounter: SQLDatabase {
        let base: any SQLDatabase
        let reads = Locked(0)

        func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            let value = try await base.read(body)
            reads.withLock { $0 += 1 }
            return value
        }

        func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await base.transaction(body)
        }

        func migrate(_ migrations: [SQLMigration]) async throws { try await base.migrate(migrations) }
    }

    private let time = ManualTime()

    private var flow: Workflow<Int, Void> { flow(running: {}) }

    private func flow(running work: @escaping @Sendable () async throws -> Void) -> Workflow<Int, Void> {
        Workflow("flow") { (_: Int, step) -> Void in try await step("work") { _ in try await work() } }
    }

    private func worker(_ owner: String, on database: any SQLDatabase, of bench: WorkflowBench) throws -> WorkflowWorker
    {
        var settings = WorkflowWorker.Settings()
        settings.pollInterval = .seconds(86_400)
        let worker = try WorkflowWorker(
            database: database, owner: owner, settings: settings, time: time.source,
            wallClock: { bench.clock.withLock { $0 } })
        let work: @Sendable () async throws -> Void = {
            bench.call("begun")
            defer { bench.call("stopped") }
            try await Signal<Void>().value
        }
        worker.register(job: "job", retry: RetryPolicy(), timeout: .seconds(60), limits: RunLimits()) { (_: Int, _) in
            try await work()
        }
        return worker.with(flow(running: work))
    }

    private func tick(_ number: Int) async throws {
        try await time.waitForSleeper(until: .milliseconds(200 * number))
        time.advance(by: .milliseconds(200))
    }

    @Test(arguments: Engine.inTier, ["job", "flow"])
    func `a run that another process cancels stops at the next poll, and the others go on`(engine: Engine, kind: String)
        async throws
    {
        let bench = try await WorkflowBench(engine)
        let other = try worker("other", on: bench.database, of: bench)
        for id in ["cancelled", "kept"] {
            if kind == "flow" {
                try await other.start(flow, id: id, input: 0)
            } else {
                try await bench.database.transaction {
                    try other.replace(id, with: "job", input: 0, delay: .zero, in: $0)
                }
            }
        }
        try await worker("one", on: bench.database, of: bench).running { one in
            try await eventually { bench.calls == ["begun", "begun"] }
            if kind == "flow" {
                try await other.cancel("cancelled", reason: "test")
            } else {
                _ = try await bench.database.transaction { try other.cancel("cancelled", reason: "test", in: $0) }
            }
            try await tick(1)
            try await one.reach("cancelled", .cancelled)
            try await eventually { one.queue.claims.map(\.id) == ["kept"] }
            #expect(bench.calls == ["begun", "begun", "stopped"])
        }
    }

    @Test func `a poll takes one read for all long runs, and the polls end with the last run`() async throws {
        let bench = try await WorkflowBench()
        let database = ReadCounter(base: bench.database)
        let worker = try worker("one", on: database, of: bench)
        let ids = ["a", "b", "c"]
        try await bench.database.transaction { sql in
            for id in ids { try worker.replace(id, with: "job", input: 0, delay: .zero, in: sql) }
        }
        // The rest of the runner does not run, because its maintenance reads too.
        _ = try await worker.startDue(in: bench.database) { _, run in Task { await run() } }
        try await eventually { bench.calls.count == ids.count }
        database.reads.withLock { $0 = 0 }
        async let _ = worker.queue.watchCancellations()
        for number in 1...3 { try await tick(number) }
        try await time.waitForSleeper(until: .milliseconds(800))
        #expect(database.reads.withLock { $0 } == 3)
        try await bench.database.transaction { sql in
            for id in ids { _ = try worker.cancel(id, reason: "test", in: sql) }
        }
        try await tick(4)
        try await eventually { worker.queue.claims.isEmpty }
        try await eventually {
            guard time.sleeperCount > 0 else { return true }
            time.advance(by: .milliseconds(200))
            return false
        }
        #expect(database.reads.withLock { $0 } == 4)
    }
}
