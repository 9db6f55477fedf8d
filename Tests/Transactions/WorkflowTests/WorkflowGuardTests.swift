import ApusTransactions
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(5))) struct WorkflowGuardTests {
    let go = WorkflowSignal<Bool>("go")

    private var unguarded: Workflow<Int, String> {
        Workflow("flow") { (_: Int, step) -> String in
            _ = try await step.wait(for: go)
            return try await step("charge") { "old" }
        }
    }

    private var guarded: Workflow<Int, String> {
        Workflow("flow") { (_: Int, step) -> String in
            let isNew: Bool = step.changed("provider")
            _ = try await step.wait(for: go)
            return try await step("charge") { isNew ? "new" : "old" }
        }
    }

    @Test func `a worker without a guard leaves a run that has chosen the new branch`() async throws {
        let bench = try await WorkflowBench()
        try await bench.worker("new").with(guarded).running { worker in
            try await worker.start(guarded, id: "r", input: 0)
            try await worker.reach("r", .waiting)
        }
        try await bench.worker("old").with(unguarded).running { worker in
            try await worker.send(go, true, to: "r")
            try await eventually {
                let status = try await worker.status(of: "r")
                return status?.phase == .completed || status?.error != nil
            }
        }
        let result = try await bench.worker("new").with(guarded).running { try await $0.result(of: guarded, id: "r") }
        #expect(result == "new")
    }

    @Test func `a guard is retired beside workers that still have it`() async throws {
        let bench = try await WorkflowBench()
        let retired = Workflow("flow") { (_: Int, step) -> String in
            step.retireChange("provider")
            _ = try await step.wait(for: go)
            return try await step("charge") { "new" }
        }
        // The unguarded code stands for the version that has dropped `retireChange` too.
        let versions = [(guarded, retired, "new"), (retired, guarded, "new"), (retired, unguarded, "old")]
        for (index, (first, second, expected)) in versions.enumerated() {
            try await bench.worker().with(first).running { worker in
                try await worker.start(first, id: "\(index)", input: 0)
                try await worker.reach("\(index)", .waiting)
            }
            try await bench.worker().with(second).running { worker in
                try await worker.send(go, true, to: "\(index)")
                #expect(try await worker.result(of: second, id: "\(index)") == expected)
            }
        }
    }
}
