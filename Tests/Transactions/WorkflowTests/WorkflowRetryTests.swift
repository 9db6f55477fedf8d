import ApusPrimitives
import ApusResilience
import ApusTransactions
import TestSupport
import TestTiers
import Testing

@Suite(.timeLimit(.minutes(5))) struct WorkflowRetryTests {
    let go = WorkflowSignal<Int>("go")

    @Test func `by default, a step is retried for days and then parked`() async throws {
        let bench = try await WorkflowBench()
        let flow = Workflow("flow") { (_: Int, step) in
            try await step("ship") { () -> Void in throw Unavailable() }
        }
        let worker = try bench.worker().with(flow)
        try await worker.start(flow, id: "r", input: 0)
        var status: WorkflowStatus?
        repeat {
            if let due = status?.pending?.until { bench.clock.withLock { $0 = due } }
            var runs: [@Sendable () async -> Void] = []
            _ = try await worker.startDue(in: bench.database) { runs.append($1) }
            try #require(runs.count == 1)
            await runs[0]()
            status = try await worker.status(of: "r")
        } while status?.phase == .waiting
        #expect(status?.phase == .stuck && status?.pending?.error == "Unavailable()")
        #expect(bench.clock.withLock { $0 } > 3 * 86_400_000)
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a failed run is resumed from the step that failed, or from an earlier one`(engine: Engine) async throws {
        let bench = try await WorkflowBench(engine)
        let isRepaired = Locked(false)
        let child = Workflow("child") { (_: Int, step) -> Int in
            try await step("work") { bench.call("child") }
            return try await step.wait(for: go)
        }
        let flow = Workflow("flow") { (_: Int, step) -> [Int] in
            try await step("first") { bench.call($0.idempotencyKey) }
            let numbers: [Int] = try await [step.wait(for: go), step.wait(for: go)]
            let started = try await step.start(child, input: 0)
            try await step("last") { context in
                bench.call(context.idempotencyKey)
                guard isRepaired.withLock({ $0 }) else { throw WorkflowAbort("declined") }
            }
            return try await numbers + [step.result(of: started)]
        }
        try await bench.worker().with(flow).with(child).running { worker in
            try await worker.start(flow, id: "r", input: 0)
            #expect(try await code { try await worker.resume("r") } == .invalid)
            for number in 1...3 { try await worker.send(go, number, to: "r") }
            try await worker.reach("r", .failed)
            #expect(try await code { try await worker.resume("r", fromStep: "other") } == .invalid)
            try await worker.resume("r")
            try await worker.reach("r", .failed)
            isRepaired.withLock { $0 = true }
            try await worker.resume("r", fromStep: "first")
            try await worker.reach("r", .waiting, at: "child/1")
            try await worker.send(go, 9, to: "r/1000000/1/child/1")
            #expect(try await worker.result(of: flow, id: "r") == [1, 2, 9])
        }
        let (first, last) = ("r/1000000/1/first/1", "r/1000000/1/last/1")
        #expect(bench.calls.sorted() == ["child", first, first, last, last, last])
    }

    @Test func `a run that has undone its work is not resumed unless a step is named`() async throws {
        let bench = try await WorkflowBench()
        let flow = Workflow("flow") { (_: Int, step) in
            do {
                try await step("ship") { () -> Void in throw WorkflowAbort("no address") }
            } catch let error as WorkflowError {
                try await step("refund") {}
                throw error
            }
        }
        try await bench.worker().with(flow).running { worker in
            try await worker.start(flow, id: "r", input: 0)
            try await worker.reach("r", .failed)
            #expect(try await code { try await worker.resume("r") } == .invalid)
            try await worker.resume("r", fromStep: "ship")
        }
    }
}
