import ApusChannels
import ApusObservability
import ApusPostgres
import ApusPrimitives
import ApusResilience
import ApusSQL
import Logging
import Metrics
import ServiceLifecycle
import TestSupport
import TestTiers
import Testing

@testable import ApusTransactions

@Suite(.timeLimit(.minutes(5))) struct WorkflowWorkersTests {
    /// Runs a transaction, and fails its commit with the next of `rejections` if it has stored an event.
    private struct RejectingDatabase: SQLDatabase {
        let real: any SQLDatabase
        let rejections = Locked<[SQLError.Code]>([.busy, .overloaded, .unavailable])

        func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await real.read(body)
        }

        func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await real.transaction { connection in
                let value = try body(connection)
                let hasEvent = try !connection.query("SELECT run FROM apus_workflow_events").isEmpty
                if hasEvent, let code = rejections.withLock({ $0.popLast() }) { throw SQLError(code, "not now") }
                return value
            }
        }
    }

    /// Its first step ends when `gate` is true of its fencing token.
    private func gated(_ bench: WorkflowBench, _ gate: @escaping @Sendable (Int64) -> Bool) -> Workflow<Int, Int64> {
        Workflow("gated") { (_: Int, step) -> Int64 in
            let token = try await step("first", timeout: .seconds(600)) { context in
                bench.call("first \(context.fencingToken)")
                defer { if Task.isCancelled { bench.call("cancelled") } }
                try await eventually { gate(context.fencingToken) }
                return context.fencingToken
            }
            try await step("second") { bench.call("second \(token)") }
            return token
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier) func `a worker whose claim was taken over writes nothing more`(
        engine: Engine
    )
        async throws
    {
        let bench = try await WorkflowBench(engine)
        let open = Locked<Set<Int64>>([])
        let flow = gated(bench) { token in open.withLock { $0.contains(token) } }
        let registry = PrometheusRegistry(includesProcess: false)
        try await withMetricsFactory(registry) {
            try await bench.worker("slow") { $0.maxConcurrent = 1 }.with(flow).running { slow in
                try await slow.start(flow, id: "r", input: 0)
                try await eventually { bench.calls == ["first 1"] }
                try await withMetricsFactory(PrometheusRegistry()) {
                    try await bench.worker("next").with(flow).running { next in
                        bench.advance(by: .seconds(601))
                        try await eventually { bench.calls == ["first 1", "first 2"] }
                        open.withLock { _ = $0.insert(1) }
                        try await eventually { registry.exposition().contains("apus_workflow_active 0") }
                        #expect(try await next.history(of: "r").events.isEmpty)
                        open.withLock { _ = $0.insert(2) }
                        #expect(try await next.result(of: flow, id: "r") == 2)
                    }
                }
            }
        }
        #expect(bench.calls == ["first 1", "first 2", "second 2"])
    }

    @Test func `a claim is renewed while a step runs, and cancelling the run cancels the step`() async throws {
        let (bench, time) = (try await WorkflowBench(), ManualTime())
        let flow = gated(bench) { _ in false }
        let worker = try WorkflowWorker(
            database: bench.database, owner: "one", time: time.source, wallClock: { bench.clock.withLock { $0 } })
        try await worker.start(flow, id: "r", input: 0)
        try await worker.with(flow).running { worker in
            try await eventually { bench.calls == ["first 1"] }
            // The sleepers are the poll, the maintenance, the step's timeout and the renewal.
            try await time.waitForSleepers(4)
            bench.advance(by: .seconds(4))
            time.advance(by: .seconds(4))
            try await eventually {
                try await bench.database.query("SELECT id FROM apus_leases WHERE expires_at_ms = 1014000").count == 1
            }
            try await time.waitForSleepers(4)
            try await worker.cancel("r", reason: "by hand", immediately: true)
            try await eventually {
                time.advance(by: .milliseconds(10))
                return bench.calls == ["first 1", "cancelled"]
            }
        }
        #expect(try await worker.status(of: "r")?.phase == .cancelled)
    }

    @Test func `a graceful shutdown records the running step, begins no other, and releases`() async throws {
        let bench = try await WorkflowBench()
        let worker = try bench.worker { $0.shutdownTimeout = .seconds(600) }
        let flow = gated(bench) { _ in worker.isStopping }
        worker.register(flow)
        let group = ServiceGroup(services: [worker], logger: Logger(label: "test"))
        async let running: Void = group.run()
        try await worker.start(flow, id: "r", input: 0)
        try await eventually { bench.calls == ["first 1"] }
        await group.triggerGracefulShutdown()
        try await running
        let history = try await worker.history(of: "r")
        #expect(
            history.status.phase == .queued && history.status.owner == nil && history.events.map(\.name) == ["first"])
        #expect(try await bench.worker("two").with(flow).running { try await $0.result(of: flow, id: "r") } == 1)
        #expect(bench.calls == ["first 1", "second 1"])
    }

    @Test(.tags(.engines), arguments: Engine.inTier) func `workers share runs, run no step twice, and miss no signal`(
        engine: Engine
    )
        async throws
    {
        let bench = try await WorkflowBench(engine)
        let signal = WorkflowSignal<Int>("more")
        let child = Workflow("child") { (number: Int, step) in try await step("work") { bench.call($0.idempotencyKey) }
        }
        let flow = Workflow("flow") { (_: Int, step) -> Int in
            let sum = try await step.wait(for: signal) + step.wait(for: signal)
            try await step.run(child, input: sum)
            return sum
        }
        let workers = try ["a", "b", "c"].map { try bench.worker($0) { $0.maxConcurrent = 3 }.with(flow).with(child) }
        let count = Search.count(10, of: 300)
        try await withThrowingTaskGroup(of: Void.self) { group in
            for worker in workers { group.addTask { try await worker.run() } }
            for number in 0..<count {
                try await workers[0].start(flow, id: "r\(number)", input: 0)
                async let first = workers[1].send(signal, number, to: "r\(number)")
                async let second = workers[2].send(signal, 1, to: "r\(number)")
                _ = try await (first, second)
            }
            for number in 0..<count { #expect(try await workers[0].result(of: flow, id: "r\(number)") == number + 1) }
            group.cancelAll()
        }
        #expect(bench.calls.count == count && Set(bench.calls).count == count)
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `large histories are replayed only as far as they fit in memory`(engine: Engine) async throws {
        let bench = try await WorkflowBench(engine)
        let (signal, isOpen) = (WorkflowSignal<Int>("go"), Locked(false))
        let flow = Workflow("large") { (count: Int, step) -> Int in
            for number in 0..<count {
                _ = try await step("load \(number)") { _ in String(repeating: "x", count: 200_000) }
            }
            _ = try await step.wait(for: signal)
            try await step("hold") { _ in
                guard count > 0 else { return }
                bench.call("hold")
                try await eventually { isOpen.withLock { $0 } }
            }
            return count
        }
        let inputs = [2, 2, 2, 2, 0]
        try await bench.worker { $0.maxRunningBytes = 900_000 }.with(flow).running { worker in
            for (id, input) in inputs.enumerated() {
                try await worker.start(flow, id: "\(id)", input: input)
                try await worker.reach("\(id)", .waiting)
            }
            for id in inputs.indices { try await worker.send(signal, 0, to: "\(id)") }
            try await worker.reach("4", .completed)
            try await eventually { bench.calls.count == 2 && worker.historyMemory.waiting == 2 }
            isOpen.withLock { $0 = true }
            for id in inputs.indices { try await worker.reach("\(id)", .completed) }
        }
    }

    @Test(.tags(.system)) func `a run continues after PostgreSQL was killed during its step`() async throws {
        let (bench, server) = (try await WorkflowBench(), try await PostgresServer())
        let database = try await PostgresDatabase(PostgresAddress(server.url()))
        try await database.migrate(WorkflowWorker.migrations)
        let isOpen = Locked(false)
        let flow = gated(bench) { _ in isOpen.withLock { $0 } }
        try await bench.worker(on: database).with(flow).running { worker in
            try await worker.start(flow, id: "r", input: 0)
            try await eventually { bench.calls == ["first 1"] }
            try await server.kill()
            isOpen.withLock { $0 = true }
            try await server.start()
            try await eventually {
                bench.advance(by: .seconds(1))
                return (try? await worker.status(of: "r"))?.phase == .completed
            }
            let token = try await worker.result(of: flow, id: "r")
            #expect(bench.calls.last == "second \(token)")
        }
    }

    @Test func `the metrics show runs that are stuck and runs that no worker can do`() async throws {
        let bench = try await WorkflowBench()
        let (known, unknown) = (Workflow("known") { (_: Int, _) in }, Workflow("unknown") { (_: Int, _) in })
        let registry = PrometheusRegistry(includesProcess: false)
        try await withMetricsFactory(registry) {
            try await bench.worker().with(known).running { worker in
                try await worker.start(unknown, id: "u", input: 0)
                try await worker.start(Workflow("known") { (_: String, _) in }, id: "k", input: "text")
                let stuck = try await bench.waitUntilStuck("k", at: worker)
                #expect(stuck?.error?.hasPrefix("cannot decode the input as Int") == true)
                bench.advance(by: .seconds(601))
                try await eventually {
                    let lines = registry.exposition().split(separator: "\n")
                    return lines.contains("apus_workflow_stuck 1") && lines.contains("apus_workflow_overdue 1")
                }
                #expect(try await worker.status(of: "u")?.phase == .queued)
            }
        }
    }

    @Test func `the metrics add up the workers of a process, and forget one that has stopped`() async throws {
        let unknown = Workflow("unknown") { (_: Int, _) in }
        var workers: [WorkflowWorker] = []
        for ids in [["a"], ["b", "c"]] {
            let bench = try await WorkflowBench()
            let worker = try bench.worker()
            for id in ids { try await worker.start(unknown, id: id, input: 0) }
            bench.advance(by: .seconds(601))
            workers.append(worker)
        }
        let (first, second) = (workers[0], workers[1])
        let registry = PrometheusRegistry(includesProcess: false)
        try await withMetricsFactory(registry) {
            try await first.running { _ in
                try await second.running { _ in
                    try await eventually { registry.exposition().contains("apus_workflow_overdue 3") }
                }
                try await eventually { registry.exposition().contains("apus_workflow_overdue 1") }
            }
        }
        #expect(registry.exposition().contains("apus_workflow_overdue 0"))
    }

    @Test func `the active runs of the workers of a process add up`() async throws {
        var workers: [WorkflowWorker] = []
        for _ in 1...2 {
            let bench = try await WorkflowBench()
            let flow = gated(bench) { _ in false }
            let worker = try bench.worker().with(flow)
            try await worker.start(flow, id: "r", input: 0)
            workers.append(worker)
        }
        let (first, second) = (workers[0], workers[1])
        let registry = PrometheusRegistry(includesProcess: false)
        try await withMetricsFactory(registry) {
            try await first.running { _ in
                try await second.running { _ in
                    try await eventually { registry.exposition().contains("apus_workflow_active 2") }
                }
            }
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a run that waits behind the limit of its workflow is not overdue`(engine: Engine) async throws {
        let bench = try await WorkflowBench(engine)
        let (flow, unknown) = (gated(bench) { _ in false }, Workflow("unknown") { (_: Int, _) in })
        let worker = try bench.worker()
        var limits = RunLimits()
        limits.maxConcurrent = 1
        worker.register(flow, limits: limits)
        for id in ["a", "b"] { try await worker.start(flow, id: id, input: 0) }
        try await worker.start(unknown, id: "u", input: 0)
        let registry = PrometheusRegistry(includesProcess: false)
        try await withMetricsFactory(registry) {
            try await worker.running { _ in
                try await eventually { !bench.calls.isEmpty }
                bench.advance(by: .seconds(601))
                try await eventually { registry.exposition().contains("apus_workflow_overdue 1") }
            }
        }
    }

    @Test func `a rejected commit is retried, and its step is not`() async throws {
        let bench = try await WorkflowBench()
        let (flow, database) = (gated(bench) { _ in true }, RejectingDatabase(real: bench.database))
        try await bench.worker(on: database).with(flow).running { worker in
            try await worker.start(flow, id: "r", input: 0)
            try await worker.reach("r", .completed)
        }
        #expect(bench.calls == ["first 1", "second 1"] && database.rejections.withLock { $0.isEmpty })
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `after a jump of the clock a worker does not claim what it is executing`(
        engine: Engine
    ) async throws {
        let (bench, isOpen) = (try await WorkflowBench(engine), Locked(false))
        let (flow, other) = (gated(bench) { _ in isOpen.withLock { $0 } }, Workflow("other") { (_: Int, _) in })
        try await bench.worker().with(flow).with(other).running { worker in
            try await worker.start(flow, id: "r", input: 0)
            try await eventually { bench.calls == ["first 1"] }
            bench.advance(by: .seconds(601))
            try await worker.start(other, id: "later", input: 0)
            try await worker.reach("later", .completed)
            isOpen.withLock { $0 = true }
            try await worker.reach("r", .completed)
        }
        #expect(bench.calls == ["first 1", "second 1"])
    }
}
