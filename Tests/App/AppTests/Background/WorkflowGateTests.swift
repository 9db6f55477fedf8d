import ApusApp
import ApusPrimitives
import Testing

struct WorkflowGateTests {
    /// Admits only the run `own`, and counts its open passes.
    struct Gate: RunGate, RunPass {
        let isMoving = true
        let passes = Locked(0)

        func enter(_ key: String?, run id: String) -> (any RunPass)? {
            guard id == "own" else { return nil }
            passes.withLock { $0 += 1 }
            return self
        }

        func end() { passes.withLock { $0 -= 1 } }
        func key(of id: String, state: [UInt8]) -> String? { id }
        func watch(for queue: RunQueue) {}
    }

    @Test func `a worker skips any number of copies, and holds a pass until its run ends`() async throws {
        let database = try SQLiteDatabase.inMemory()
        defer { database.close() }
        try await database.migrate(WorkflowWorker.migrations)
        var settings = WorkflowWorker.Settings()
        settings.maxConcurrent = 2
        let worker = try WorkflowWorker(database: database, owner: "test", settings: settings, wallClock: { 1_000 })
        let (gate, workflow) = (Gate(), Workflow("nothing") { (_: Int, _) -> Void in })
        worker.queue.use(gate)
        worker.register(workflow)
        for id in (1...9).map({ "copy \($0)" }) + ["own"] { try await worker.start(workflow, id: id, input: 0) }

        var runs: [@Sendable () async -> Void] = []
        let next = try await worker.startDue(in: database) { runs.append($1) }
        // The copies stay due, and must not make the worker spin.
        #expect(next == nil)
        #expect(gate.passes.withLock { $0 } == 1)
        for run in runs { await run() }
        #expect(gate.passes.withLock { $0 } == 0)
        let touched = try await worker.recent(limit: 10).filter { $0.phase != .queued }
        #expect(touched.map { "\($0.id) \($0.phase)" } == ["own completed"])
    }
}
