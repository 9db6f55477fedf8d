import ApusResilience
import ApusSQL
import ApusTransactions
import Foundation
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(5))) struct ReplayTests {
    let histories = ForeignProgram.tests.appending(path: "Transactions/WorkflowTests/Histories").path
    let go = WorkflowSignal<Bool>("go")

    /// Steps by their names; "wait" waits for `go`, "?x" is a step x behind `changed`, and "!x" has retired that.
    private func flow(_ bench: WorkflowBench, _ calls: String...) -> Workflow<Int, Void> {
        Workflow("flow") { [go] (_: Int, step) in
            for name in calls {
                if name == "wait" {
                    _ = try await step.wait(for: go)
                } else if name == "throw" {
                    throw Unavailable()
                } else if !name.hasPrefix("?") || step.changed(name) {
                    if name.hasPrefix("!") { step.retireChange("?\(name.suffix(1))") }
                    try await step(String(name.suffix(1))) { bench.call("\($0.workflowID) \(name.suffix(1))") }
                }
            }
        }
    }

    @Test func `today's checkout replays the committed runs, without side effects`() async throws {
        let bench = try await WorkflowBench()
        #expect(try await Checkout(bench).workflow.replay(historiesIn: histories) == 8)
        #expect(bench.calls.isEmpty)
    }

    @Test func `a change that was not guarded fails on the committed runs`() async throws {
        let careless = Workflow("checkout") { (_: Order, step) -> String in
            try await step("check") {}
            return try await step("charge") { "" }
        }
        let error = await #expect(throws: WorkflowError.self) { try await careless.replay(historiesIn: histories) }
        #expect(error?.code == .cannotReplay)
        #expect(
            error?.message.contains(#"at call 1 the history has step "charge", but the code asks for step "check""#)
                == true)
    }

    @Test func `the page shows the workflow that is tested`() throws {
        let tested = try PageSamples.blocks(
            of: "Tests/Transactions/WorkflowTests/Checkout.swift", from: "// sample", to: "// end")
        #expect(try PageSamples.missing(tested, from: "docs/guides/transactions/workflows.md") == [])
    }

    @Test func `the check finds each kind of change in exported runs`() async throws {
        let (bench, folder) = (try await WorkflowBench(), try TemporaryDirectory())
        let old = flow(bench, "a", "wait", "b")
        try await bench.worker().with(old).running { worker in
            for id in ["a/b", "a b"] { try await worker.start(old, id: id, input: 0) }
            try await worker.send(go, true, to: "a/b")
            try await worker.reach("a/b", .completed)
            try await worker.reach("a b", .waiting)
            #expect(try await worker.export(old, to: folder.path) == 2)
        }
        for safe in [old, flow(bench, "?x", "a", "?y", "wait", "b", "?z")] {
            #expect(try await safe.replay(historiesIn: folder.path) == 2)
        }
        let retyped = Workflow("flow") { (_: Int, step) in try await step("a") { 1 } }
        #expect(try await code { try await retyped.replay(historiesIn: folder.path) } == .cannotReplay)
        let unsafe = [
            flow(bench, "x", "a", "wait", "b"), flow(bench, "wait", "a", "b"), flow(bench, "a", "wait"),
            flow(bench, "a"),
            flow(bench, "a", "wait", "b", "c"), flow(bench, "a", "wait", "b", "throw"),
        ]
        for changed in unsafe {
            #expect(try await code { try await changed.replay(historiesIn: folder.path) } == .cannotReplay)
        }
        #expect(bench.calls.count == 3)
        #expect(try await code { try await old.replay(historiesIn: folder.file("missing")) } == .invalid)
        #expect(try await code { try await old.replay(historiesIn: histories) } == .invalid)
        try Data("{}".utf8).write(to: URL(filePath: folder.file("broken.json")))
        #expect(try await code { try await old.replay(historiesIn: folder.path) } == .invalid)
    }

    @Test func `a run that the code does not fit is stuck, and continues with code that fits`() async throws {
        let bench = try await WorkflowBench()
        let old = flow(bench, "a", "wait", "b")
        try await bench.worker().with(old).running { worker in
            try await worker.start(old, id: "r", input: 0)
            try await worker.reach("r", .waiting)
        }
        let stuck = try await bench.worker().with(flow(bench, "a", "x", "wait", "b")).running { worker in
            try await worker.send(go, true, to: "r")
            return try await bench.waitUntilStuck("r", at: worker)
        }
        #expect(
            stuck?.error == #"not deterministic: at call 2 the history has signal "go", but the code asks for step "x""#
        )
        let guarded = flow(bench, "a", "?x", "wait", "?y", "b")
        try await bench.worker().with(guarded).running { worker in
            try await worker.reach("r", .completed)
            try await worker.start(guarded, id: "new", input: 0)
            try await worker.reach("new", .waiting)
        }
        // Once no old run is left, the guard can go.
        try await bench.worker().with(flow(bench, "a", "!x", "wait", "y", "b")).running { worker in
            try await worker.send(go, true, to: "new")
            try await worker.reach("new", .completed)
        }
        #expect(bench.calls == ["r a", "r y", "r b", "new a", "new x", "new y", "new b"])
    }

    @Test func `a damaged history is stuck without holding up others, and is tried again by itself`() async throws {
        let bench = try await WorkflowBench()
        let flow = flow(bench, "a", "wait")
        try await bench.worker().with(flow).running { worker in
            for id in ["r", "other"] { try await worker.start(flow, id: id, input: 0) }
            for id in ["r", "other"] { try await worker.reach(id, .waiting) }
            try await bench.database.execute("UPDATE apus_workflow_events SET kind = 'future' WHERE run = 'r'")
            for id in ["r", "other"] { try await worker.send(go, true, to: id) }
            #expect(
                try await worker.reach("r", .stuck)?.error == "event 1 of the run r is missing, or of an unknown kind")
            try await worker.reach("other", .completed)
            try await bench.database.execute("UPDATE apus_workflow_events SET kind = 'step' WHERE kind = 'future'")
            bench.advance(by: .seconds(60))
            #expect(try await worker.reach("r", .completed)?.error == nil)
        }
    }
}
