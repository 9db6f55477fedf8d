import ApusPrimitives
import ApusResilience
import ApusSQL
import ApusTransactions
import TestSupport
import TestTiers
import Testing

/// A process dies before or after a commit or a side effect, and the next one continues from the database.
@Suite(.timeLimit(.minutes(30))) struct WorkflowCrashTests {
    /// One run of a process. Its crash points are before and after each write and each side effect.
    final class Life: SQLDatabase {
        private let base: any SQLDatabase
        private let pointsLeft: Locked<Int>
        /// If false, the fault is a database error or a lost response, and the process survives.
        private let isFatal: Bool

        init(_ base: any SQLDatabase, failsAt point: Int, isFatal: Bool) {
            (self.base, pointsLeft, self.isFatal) = (base, Locked(point), isFatal)
        }

        var hasFailed: Bool { pointsLeft.withLock { $0 <= 0 } }

        func pass(counts: Bool = true) throws {
            let left = pointsLeft.withLock { left in
                if counts { left -= 1 }
                return left
            }
            if isFatal ? left <= 0 : left == 0 && counts { throw SQLError(.ioError, "the process has failed") }
        }

        func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try pass(counts: false)
            return try await base.read(body)
        }

        func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try pass(counts: false)
            let (value, hasWritten) = try await base.transaction { connection in
                let watched = Watched(connection)
                let value = try body(watched)
                // Polls that find nothing are not crash points, because their number depends on the speed of the
                // machine.
                try self.pass(counts: watched.hasWritten)
                return (value, watched.hasWritten)
            }
            try pass(counts: hasWritten)
            return value
        }

        func migrate(_ migrations: [SQLMigration]) async throws { try await base.migrate(migrations) }
    }

    final class Watched: SQLConnection {
        private let base: any SQLConnection
        private(set) var hasWritten = false

        init(_ base: any SQLConnection) { self.base = base }

        func query(_ query: SQLQuery) throws -> [SQLRow] {
            let rows = try base.query(query)
            if !rows.isEmpty, query.sql.hasPrefix("UPDATE") { hasWritten = true }
            return rows
        }

        func execute(_ query: SQLQuery) throws -> Int {
            let count = try base.execute(query)
            if count > 0 { hasWritten = true }
            return count
        }
    }

    let go = WorkflowSignal<Int>("go")

    /// Registers a workflow with every feature. Each effect is recorded with its key, and each attempt returns a unique
    /// number.
    private func register(on worker: WorkflowWorker, _ bench: WorkflowBench, _ life: Life, id: String) -> Workflow<
        [Int], [Int]
    > {
        let effect: @Sendable (WorkflowStepContext) throws -> Int = { context in
            try life.pass()
            bench.call(context.idempotencyKey)
            try life.pass()
            return context.attempt
        }
        let retry = RetryPolicy(maxAttempts: .max, baseDelay: .milliseconds(1), maxDelay: .milliseconds(1))
        let child = Workflow("child") { (number: Int, step) -> Int in
            _ = try await step("inner", retry: retry, effect)
            return number + 1
        }
        let flow = Workflow("flow") { [go] (carried: [Int], step) -> [Int] in
            guard carried.isEmpty else {
                _ = try await step("last", retry: retry, effect)
                return try await carried + [step.wait(for: go)]
            }
            let attempt = try await step("flaky", retry: retry) { context -> Int in
                if context.attempt == 1 { throw Unavailable() }
                return try effect(context)
            }
            if step.changed("new") { _ = try await step("new", retry: retry, effect) }
            try await step.sleep("nap", for: .seconds(1))
            let signalled = try await step.wait(for: go)
            let result = try await step.run(child, input: signalled)
            // A replay that gave another result for the first step would show here.
            try await step("report", retry: retry) { bench.call("\(id) saw \(attempt)") }
            try await step.startOver(with: [attempt, result])
        }
        worker.register(child)
        worker.register(flow)
        return flow
    }

    /// - Returns: whether the last of `points` was reached.
    @discardableResult
    private func survive(_ points: [(point: Int, isFatal: Bool, owner: String)], _ bench: WorkflowBench, id: String)
        async throws -> Bool
    {
        let client = try bench.worker("client")
        let flow = register(on: client, bench, Life(bench.database, failsAt: .max, isFatal: true), id: id)
        try await client.start(flow, id: id, input: [])
        for number in [10, 20] { try await client.send(go, number, to: id) }
        var wasReached = false
        for (point, isFatal, owner) in points + [(.max, true, "last")] {
            let life = Life(bench.database, failsAt: point, isFatal: isFatal)
            let worker = try bench.worker(owner, on: life) { ($0.maxConcurrent, $0.retention) = (1, .seconds(1 << 32)) }
            _ = register(on: worker, bench, life, id: id)
            try await worker.running { worker in
                try await eventually {
                    // A worker never takes its own claim again, so the clock can jump past any timer or claim.
                    bench.advance(by: .seconds(700))
                    worker.wake()
                    return try await client.status(of: id)?.phase.isFinal == true || isFatal && life.hasFailed
                }
            }
            if point != .max { wasReached = life.hasFailed }
        }
        let result = try await client.result(of: flow, id: id)
        let calls = bench.calls.filter { $0.hasPrefix("\(id)/") || $0.hasPrefix("\(id) ") }
        let run = try await "\(id)/\(client.status(of: id)?.createdAt ?? 0)"
        let child = try await "\(run)/1/child/1/\(client.status(of: run + "/1/child/1")?.createdAt ?? 0)"
        let expected = [
            "\(run)/1/flaky/1", "\(run)/1/new/1", "\(child)/1/inner/1", "\(id) saw \(result[0])", "\(run)/2/last/1",
        ]
        // Only the step that was interrupted runs again, and only once for each failure.
        let distinct = calls.enumerated().filter { $0 == 0 || calls[$0 - 1] != $1 }.map(\.element)
        #expect(distinct == expected && calls.count <= expected.count + points.count, "\(id): \(calls)")
        #expect(result.dropFirst() == [11, 20], "\(id)")
        return wasReached
    }

    @Test(
        .tags(.engines), arguments: Tier.cases([(Engine.sqlite, true), (.sqlite, false)], system: [(.postgres, true)]))
    func `after a failure at any one point a run ends with each effect in order`(engine: Engine, isFatal: Bool)
        async throws
    {
        let bench = try await WorkflowBench(engine)
        let stride = Search.count(engine == .postgres ? 13 : isFatal ? 1 : 3, of: 1)
        var point = 1
        while try await survive([(point, isFatal, "one")], bench, id: "point-\(point)") { point += stride }
        #expect(point > 40)
    }

    @Test(.tags(.engines), arguments: Engine.inTier) func `a run survives many failures on changing workers`(
        engine: Engine
    )
        async throws
    {
        let bench = try await WorkflowBench(engine)
        for seed in Search.seeds(engine == .sqlite ? 4 : 1, of: 1...1_000) {
            var random = SeededRandom(seed: seed)
            let points = (0..<Int.random(in: 2...8, using: &random)).map { _ in
                (
                    Int.random(in: 1...20, using: &random), Int.random(in: 0..<8, using: &random) > 0,
                    Bool.random(using: &random) ? "one" : "two"
                )
            }
            try await survive(points, bench, id: "seed-\(seed)")
        }
    }
}
