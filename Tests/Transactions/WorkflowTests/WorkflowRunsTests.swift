import ApusResilience
import ApusSQL
import ApusTransactions
import TestSupport
import TestTiers
import Testing

/// The operator's view of workflows, and the actions on them.
struct WorkflowRunsTests {
    private static let hourly: RetryPolicy = RetryPolicy(maxAttempts: 9, baseDelay: .seconds(3_600))

    private func request(_ id: String, _ kind: RunAction.Kind, step: String? = nil, payload: String = "") -> RunRequest
    {
        RunRequest(
            requestID: id, run: RunReference(type: .workflow, id: "w"), action: RunAction(kind, step: step),
            payload: payload, by: "Ada", reason: "asked to")
    }

    private func ids(_ status: RunStatus, of worker: WorkflowWorker) async throws -> [String] {
        var query = RunQuery(limit: 9)
        query.status = status
        return try await worker.runs(matching: query).runs.map(\.reference.id)
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a run is retried, signalled and cancelled once, and its history has each failure`(engine: Engine) async throws
    {
        let bench = try await WorkflowBench(engine)
        let workflow = Workflow("parcel") { (_: Int, step) -> Int in
            try await step("pack", retry: Self.hourly) { (context: WorkflowStepContext) in
                if context.attempt < 3 { throw Unavailable() }
            }
            let weight: Int = try await step.wait(for: WorkflowSignal<Int>("weighed"))
            try await step("label") { bench.call("label \(weight)") }
            return try await step.wait(for: WorkflowSignal<Int>("weighed"))
        }
        try await bench.worker().with(workflow).running { worker in
            try await worker.start(workflow, id: "w", input: 0)
            for attempt in 1...2 {
                try await eventually {
                    let status: WorkflowStatus? = try await worker.status(of: "w")
                    return status?.phase == .waiting && status?.pending?.attempts == attempt
                }
                #expect(try await ids(.retrying, of: worker) == ["w"])
                for _ in 1...2 { try await worker.perform(request("retry \(attempt)", .retry)) }
            }
            try await worker.reach("w", .waiting, at: "weighed")
            #expect(try await ids(.waiting, of: worker) == ["w"])
            let rejected: [(RunRequest, SagaError.Code)] = [
                (request("a", .retry), .wrongPhase), (request("b", .signal, step: "other", payload: "1"), .wrongPhase),
                (request("c", .signal, step: "weighed", payload: "{}"), .invalidArgument),
            ]
            for (request, code) in rejected {
                let error: SagaError? = await #expect(throws: SagaError.self) { try await worker.perform(request) }
                #expect(error?.code == code)
            }
            let signal: RunRequest = request("signal", .signal, step: "weighed", payload: "7")
            try await worker.perform(signal)
            try await eventually { bench.calls == ["label 7"] }
            try await worker.reach("w", .waiting, at: "weighed")
            try await worker.perform(signal)
            for _ in 1...2 { try await worker.perform(request("cancel", .cancel)) }
            try await worker.reach("w", .cancelled)

            let run: RunDetail = try #require(try await worker.run(withID: "w"))
            let steps: [String] = run.steps.map { "\($0.name) \($0.status) \($0.attempts)" }
            #expect(steps == ["pack succeeded 3", "weighed succeeded 0", "label succeeded 1", "weighed cancelled 0"])
            #expect(run.steps[0].failedAttempts.map(\.last) == [2])
            #expect(run.interventions.map(\.action.kind) == [.retry, .retry, .signal, .cancel])
            #expect(try await ids(.cancelled, of: worker) == ["w"])
        }
    }

    @Test func `an operator can send each of the signals that a run waits for`() async throws {
        let workflow = Workflow("parcel") { (_: Int, step) -> Int in
            try await step.wait(forFirstOf: [
                .signal(WorkflowSignal<Int>("weighed")) { $0 }, .signal(WorkflowSignal<Int>("lost")) { -$0 },
            ])
        }
        try await WorkflowBench().worker().with(workflow).running { worker in
            try await worker.start(workflow, id: "w", input: 0)
            try await worker.reach("w", .waiting)
            #expect(try await worker.run(withID: "w")?.actions.compactMap(\.step) == ["weighed", "lost"])
            try await worker.perform(request("a", .signal, step: "lost", payload: "7"))
            #expect(try await worker.result(of: workflow, id: "w") == -7)
        }
    }

    @Test func `a cancelled workflow cleans up`() async throws {
        let bench = try await WorkflowBench()
        let workflow = Workflow("parcel") { (_: Int, step) -> Int in
            do {
                return try await step.wait(for: WorkflowSignal<Int>("weighed"))
            } catch {
                try await step.cleanUp { try await step("unpack") { bench.call("unpack") } }
                throw error
            }
        }
        try await bench.worker().with(workflow).running { worker in
            try await worker.start(workflow, id: "w", input: 0)
            try await worker.reach("w", .waiting)
            try await worker.perform(request("a", .cancel))
            try await worker.reach("w", .cancelled)
            #expect(bench.calls == ["unpack"])
        }
    }

    @Test func `a parked run is retried without waiting for its interval`() async throws {
        let bench = try await WorkflowBench()
        let workflow = Workflow("parcel") { (number: Int, _) -> Int in number }
        let worker: WorkflowWorker = try bench.worker().with(workflow)
        try await worker.start(workflow, id: "w", input: 0)
        _ = try await bench.database.execute("UPDATE apus_workflows SET input = 'x'")
        try await worker.running { worker in
            try await bench.waitUntilStuck("w", at: worker)
            #expect(try await ids(.parked, of: worker) == ["w"])
            _ = try await bench.database.execute("UPDATE apus_workflows SET input = '7'")
            try await worker.perform(request("retry", .retry))
            #expect(try await worker.result(of: workflow, id: "w") == 7)
        }
    }
}
