import ApusTransactions
import TestSupport
import TestTiers
import Testing

@Suite(.timeLimit(.minutes(5))) struct WorkflowSignalTests {
    let paid = WorkflowSignal<Int>("paid")
    let packed = WorkflowSignal<String>("packed")

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `two different signals with one key both arrive`(engine: Engine) async throws {
        let bench = try await WorkflowBench(engine)
        let flow = Workflow("flow") { (_: Int, step) -> String in
            try await "\(step.wait(for: paid)) \(step.wait(for: packed))"
        }
        try await bench.worker().with(flow).running { worker in
            try await worker.start(flow, id: "r", input: 0)
            try await worker.send(paid, 5, to: "r", key: "order-1")
            try #require(try await worker.send(packed, "Ada", to: "r", key: "order-1"))
            #expect(try await worker.result(of: flow, id: "r") == "5 Ada")
        }
    }
}
