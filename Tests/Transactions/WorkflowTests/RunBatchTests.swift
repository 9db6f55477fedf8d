import ApusSQL
import ApusTransactions
import TestSupport
import TestTiers
import Testing

/// Actions on many runs.
struct RunBatchTests {
    private static let workflow = Workflow("ship") { (number: Int, _) -> Int in number }

    /// Stores runs in a phase. Many share their time of creation, as those of one transaction do.
    private func insert(_ count: Int, of kind: String, phase: String, in bench: WorkflowBench) async throws {
        try await bench.database.execute(
            """
            WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < \(count))
            INSERT INTO apus_workflows (id, name, phase, generation, input, token, due_at_ms, created_at_ms)
            SELECT CAST(\("\(kind)/\(phase)/") AS TEXT) || i, \(kind), \(phase), 1, '1', 1, \(Int64.max), i / 70 FROM n
            """)
        try await bench.database.execute("UPDATE apus_workflows SET ended_at_ms = 1 WHERE phase = 'failed'")
    }

    private func perform(_ action: RunAction, kind: String, with worker: WorkflowWorker) async throws
        -> [RunBatch.Outcome]
    {
        var query = RunQuery(limit: .max)
        query.kind = kind
        var batch = RunBatch(
            requestID: action.kind.rawValue, query: query.narrowed(for: action), action: action, by: "Ada",
            reason: "repaired")
        var outcomes: [RunBatch.Outcome] = []
        repeat {
            outcomes.append(try await RunOperator([worker]).perform(batch))
            batch.query.before = outcomes.last?.next
        } while batch.query.before != nil
        return outcomes
    }

    private func phases(in bench: WorkflowBench) async throws -> [String] {
        try await bench.database.query(
            "SELECT name || ' ' || phase || ' ' || COUNT(*) FROM apus_workflows GROUP BY name, phase ORDER BY 1"
        ).map { try $0.decode(at: 0) }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `thousands of runs of one kind become due in bounded batches, and none is executed`(engine: Engine)
        async throws
    {
        let bench = try await WorkflowBench(engine)
        let worker: WorkflowWorker = try bench.worker().with(Self.workflow)
        try await insert(2_500, of: "ship", phase: "stuck", in: bench)
        try await insert(120, of: "ship", phase: "failed", in: bench)
        try await insert(60, of: "bill", phase: "stuck", in: bench)
        try await bench.database.execute("UPDATE apus_workflows SET is_parked = 1, lost_claims = 9, skipped_by = 'x'")

        let counts: [Int] = try await perform(RunAction(.retry), kind: "ship", with: worker).map(\.count)
        #expect(counts.max() == RunBatch.maxRuns)
        #expect(counts.reduce(0, +) == 2_500)
        #expect(try await phases(in: bench) == ["bill stuck 60", "ship failed 120", "ship queued 2500"])

        _ = try await perform(RunAction(.resume), kind: "ship", with: worker)
        _ = try await perform(RunAction(.cancel), kind: "bill", with: worker)
        let marks: SQLQuery = "is_parked = 1 OR lost_claims > 0 OR skipped_by IS NOT NULL"
        #expect(try await bench.database.query("SELECT 1 FROM apus_workflows WHERE \(marks)").isEmpty)
        #expect(try await phases(in: bench).last == "ship queued 2620")
        #expect(try await !phases(in: bench).contains("bill stuck 60"))
    }

    @Test func `a run that rejects an action does not keep it from the others in its batch`() async throws {
        let bench = try await WorkflowBench()
        let worker: WorkflowWorker = try bench.worker().with(Self.workflow)
        try await insert(3, of: "ship", phase: "failed", in: bench)
        try await bench.database.execute("UPDATE apus_workflows SET pending = 'damaged' WHERE id = 'ship/failed/2'")
        let outcomes: [RunBatch.Outcome] = try await perform(RunAction(.resume), kind: "ship", with: worker)
        #expect(outcomes.flatMap(\.rejections).count == 1)
        #expect(try await phases(in: bench) == ["ship failed 1", "ship queued 2"])
        #expect(try await worker.run(withID: "ship/failed/2")?.interventions == [])
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `values are read only for those who may see them`(engine: Engine) async throws {
        let bench = try await WorkflowBench(engine)
        let workflow = Workflow("ship") { (number: Int, step) -> Int in try await step("double") { 2 * number } }
        try await bench.worker().with(workflow).running { worker in
            try await worker.start(workflow, id: "w", input: 4)
            _ = try await worker.result(of: workflow, id: "w")
            for includesValues in [true, false] {
                let run: RunDetail = try #require(try await worker.run(withID: "w", includesValues: includesValues))
                let values: [String] = [run.input, run.steps[0].value, run.output].compactMap { $0?.json }
                #expect(values == (includesValues ? ["4", "8", "8"] : []))
            }
        }
    }
}
