import ApusPrimitives
import ApusResilience
import ApusSQL
import ApusTransactions
import TestSupport
import TestTiers
import Testing

@Suite(.timeLimit(.minutes(5))) struct WorkflowCancellationTests {
    let go = WorkflowSignal<Bool>("go")

    /// Returns a workflow that runs `body`, and after a cancellation sleeps for a second and notes the reason.
    private func tidy(
        _ name: String, _ bench: WorkflowBench, _ body: @escaping @Sendable (WorkflowSteps) async throws -> Void
    ) -> Workflow<Int, Void> {
        Workflow(name) { (_: Int, step) in
            do {
                try await body(step)
            } catch let cancellation as WorkflowCancellation {
                try await step.cleanUp {
                    try await step.sleep("settle", for: .seconds(1))
                    try await step("undo") { bench.call("\(name): \(cancellation.reason)") }
                }
                throw cancellation
            }
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a cancellation reaches the code of a run and of its children`(engine: Engine) async throws {
        let bench = try await WorkflowBench(engine)
        let child = tidy("child", bench) { _ = try await $0.wait(for: go) }
        let parent = tidy("parent", bench) { try await $0.run(child, input: 0) }
        let ids: [String] = ["p", "p/1000000/1/child/1"]
        try await bench.worker().with(parent).with(child).running { worker in
            try await worker.start(parent, id: "p", input: 0)
            for id in ids { try await worker.reach(id, .waiting) }
            #expect(try await worker.cancel("p", reason: "sold out"))
            for id in ids { #expect(try await worker.reach(id, .waiting, at: "settle")?.cancelReason == "sold out") }
            #expect(try await worker.cancel("p", reason: "repeated"))
            bench.advance(by: .seconds(1))
            for id in ids { #expect(try await worker.reach(id, .cancelled)?.error == "sold out") }
            try await parent.replay(worker.history(of: "p"))
        }
        #expect(bench.calls.sorted() == ["child: sold out", "parent: sold out"])
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a cancellation through another process interrupts the running step`(engine: Engine) async throws {
        let bench = try await WorkflowBench(engine)
        let flow = tidy("flow", bench) { step in
            try await step("slow", timeout: .seconds(600)) {
                bench.call("slow")
                try await eventually { false }
            }
        }
        try await bench.worker { $0.claimTTL = .seconds(3) }.with(flow).running { worker in
            try await worker.start(flow, id: "r", input: 0)
            try await eventually { bench.calls == ["slow"] }
            try await bench.worker("client").cancel("r", reason: "left")
            try await worker.reach("r", .waiting, at: "settle")
            bench.advance(by: .seconds(1))
            try await worker.reach("r", .cancelled)
        }
        #expect(bench.calls == ["slow", "flow: left"])
    }

    @Test func `code that swallows the cancellation makes no further call`() async throws {
        let bench = try await WorkflowBench()
        let flow = Workflow("flow") { (_: Int, step) in
            _ = try? await step.wait(for: go)
            try? await step("charge") { bench.call("charge") }
            _ = try? await step.cleanUp { try await step.startOver(with: 1) }
        }
        try await bench.worker().with(flow).running { worker in
            try await worker.start(flow, id: "r", input: 0)
            try await worker.reach("r", .waiting)
            try await worker.cancel("r", reason: "left")
            #expect(try await worker.reach("r", .cancelled)?.generation == 1)
        }
        #expect(bench.calls.isEmpty)
    }

    @Test func `a clean-up that has begun is not interrupted, and one that fails makes the run fail`() async throws {
        let bench = try await WorkflowBench()
        let flow = Workflow("flow") { (_: Int, step) in
            try await step.cleanUp {
                _ = try await step.wait(for: go)
                try await step("refund") { bench.call("refund") }
            }
            do {
                try await step("ship") { bench.call("ship") }
            } catch is WorkflowCancellation {
                try await step.cleanUp { try await step("mail") { () -> Void in throw WorkflowAbort("no address") } }
            }
        }
        try await bench.worker().with(flow).running { worker in
            try await worker.start(flow, id: "r", input: 0)
            try await worker.reach("r", .waiting)
            try await worker.cancel("r", reason: "left")
            try await worker.send(go, true, to: "r")
            #expect(try await worker.reach("r", .failed)?.error == "no address")
        }
        #expect(bench.calls == ["refund"])
    }

    @Test func `a parked run cleans up, and one that is parked in its clean-up ends`() async throws {
        let bench = try await WorkflowBench()
        let flow = Workflow("flow") { (_: Int, step) in
            do {
                try await step("ship") { () -> Void in throw SQLError(.misuse, "ship") }
            } catch is WorkflowCancellation {
                try await step.cleanUp { try await step("refund") { () -> Void in throw SQLError(.misuse, "refund") } }
            }
        }
        try await bench.worker().with(flow).running { worker in
            try await worker.start(flow, id: "r", input: 0)
            for step in ["ship", "refund"] {
                try await worker.reach("r", .stuck, at: step)
                try await worker.cancel("r", reason: "left")
            }
            #expect(try await worker.status(of: "r")?.phase == .cancelled)
        }
    }

    @Test func `a run ends without its code if it has not begun, cannot be replayed, or must end now`() async throws {
        let bench = try await WorkflowBench()
        let flow = tidy("flow", bench) { _ = try await $0.wait(for: go) }
        try await bench.worker().with(flow).running { worker in
            for id in ["changed", "urgent"] { try await worker.start(flow, id: id, input: 0) }
            for id in ["changed", "urgent"] { try await worker.reach(id, .waiting) }
        }
        let worker = try bench.worker().with(tidy("flow", bench) { try await $0("other") {} })
        try await worker.running { worker in
            try await worker.send(go, true, to: "changed")
            try await bench.waitUntilStuck("changed", at: worker)
        }
        try await worker.start(flow, id: "new", input: 0)
        for id in ["changed", "urgent", "new"] {
            try await worker.cancel(id, reason: "left", immediately: id == "urgent")
            #expect(try await worker.status(of: id)?.phase == .cancelled, "\(id)")
        }
        #expect(bench.calls.isEmpty)
    }
}
