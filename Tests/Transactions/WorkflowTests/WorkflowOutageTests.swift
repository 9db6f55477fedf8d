import ApusPrimitives
import ApusResilience
import ApusTransactions
import TestSupport
import Testing

struct WorkflowOutageTests {
    @Test func `a call that is not sent costs no attempt for a minute`() async throws {
        let bench = try await WorkflowBench()
        let start = bench.clock.withLock { $0 }
        let flow = Workflow("flow") { (_: Int, step) -> Int in
            try await step("call", retry: .classic) { () -> Int in
                bench.call(bench.clock.withLock { $0 } - start < 60_000 ? "free" : "counted")
                throw ResilienceError(code: .circuitOpen, message: "open", policy: "peer")
            }
        }
        try await bench.worker().with(flow).running { worker in
            try await worker.start(flow, id: "r", input: 0)
            try await eventually {
                let status = try await worker.status(of: "r")
                if let due = status?.pending?.until { bench.clock.withLock { $0 = due } }
                return status?.phase == .failed
            }
        }
        #expect(bench.calls.count { $0 == "counted" } == 3)
    }
}
