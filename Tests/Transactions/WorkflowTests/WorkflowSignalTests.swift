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

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a sender learns whether the run took its signal`(engine: Engine) async throws {
        let bench = try await WorkflowBench(engine)
        let flow = Workflow("flow") { (_: Int, step) in try await step.wait(for: paid, timeout: .seconds(1)) }
        let worker = try bench.worker().with(flow)
        let ids: [String] = ["early", "late"]
        try await worker.running { worker in
            for id in ids { try await worker.start(flow, id: id, input: 0) }
            for id in ids { try await worker.reach(id, .waiting) }
        }
        for id in ids {
            #expect(try await worker.delivery(of: paid, key: "k", to: id) == nil)
            try await worker.send(paid, 5, to: id, key: "k")
            #expect(try await worker.delivery(of: paid, key: "k", to: id) == .waiting)
            bench.advance(by: .milliseconds(1_001))
        }
        try await bench.worker().with(flow).running { for id in ids { try await $0.reach(id, .completed) } }
        #expect(try await worker.delivery(of: paid, key: "k", to: "early") == .taken)
        #expect(try await worker.delivery(of: paid, key: "k", to: "late") == .dropped)
        #expect(try await worker.delivery(of: packed, key: "k", to: "late") == nil)
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a run waits for the first of several signals and children`(engine: Engine) async throws {
        let bench = try await WorkflowBench(engine)
        let child = Workflow("child") { (_: Int, step) -> Int in
            try await step.sleep("work", for: .seconds(1))
            throw WorkflowAbort("broken")
        }
        let flow = Workflow("flow") { (_: Int, step) -> [String] in
            let started = try await step.start(child, input: 0)
            var choices: [WorkflowChoice<String>] = [
                .result(of: started) { (try? $0.get()) == nil ? "failed" : "succeeded" },
                .signal(paid) { "\($0)" }, .signal(packed) { $0 },
            ]
            var seen: [String] = []
            while let next = try await step.wait(forFirstOf: choices, timeout: .seconds(9)) {
                seen.append(next)
                if next == "failed" { choices.removeFirst() }
                try await step.report(seen.count)
            }
            return seen
        }
        let worker = try bench.worker().with(flow).with(child)
        try await worker.start(flow, id: "r", input: 0)
        try await worker.send(packed, "Ada", to: "r")
        try await worker.send(paid, 5, to: "r")
        try await worker.running { worker in
            #expect(try await worker.reach("r", .waiting)?.pending?.signals == ["paid", "packed"])
            try await worker.send(packed, "Bob", to: "r")
            for id in ["r", "r/1000000/1/child/1"] { try await worker.reach(id, .waiting) }
            #expect(try await worker.progress(of: "r", as: Int.self) == 3)
            bench.advance(by: .seconds(1))
            try await worker.reach("r", .waiting, at: "paid")
            bench.advance(by: .seconds(9))
            #expect(try await worker.result(of: flow, id: "r") == ["Ada", "5", "Bob", "failed"])
        }
    }
}
