import ApusPrimitives
import ApusResilience
import ApusSQL
import ApusTransactions
import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.timeLimit(.minutes(5))) struct WorkflowProductTests {
    let go = WorkflowSignal<Bool>("go")

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a transaction commits with its step, or not at all`(engine: Engine) async throws {
        let bench = try await WorkflowBench(engine)
        try await bench.database.execute("CREATE TABLE seats (name TEXT PRIMARY KEY)")
        let isDown = Locked(true)
        let flow = Workflow("flow") { (_: Int, step) -> String in
            let count: Int = try await step.transaction("book") { sql -> Int in
                let count: Int = try sql.execute("INSERT INTO seats VALUES ('a')")
                if isDown.withLock({ $0 }) { throw Unavailable() }
                return count
            }
            _ = try await step.wait(for: go)
            do {
                try await step.transaction("again", retry: .never) { sql -> Void in
                    try sql.execute(each: ["INSERT INTO seats VALUES ('b')", "INSERT INTO seats VALUES ('a')"])
                }
                return "twice"
            } catch let error as WorkflowError {
                return "\(count) \(error.code.rawValue)"
            }
        }
        try await bench.worker().with(flow).running { worker in
            try await worker.start(flow, id: "r", input: 0)
            #expect(try await worker.reach("r", .waiting, at: "book")?.pending?.attempts == 1)
            #expect(try await bench.database.query("SELECT name FROM seats").isEmpty)
            isDown.withLock { $0 = false }
            bench.advance(by: .seconds(1))
            try await worker.reach("r", .waiting, at: "go")
            try await worker.send(go, true, to: "r")
            #expect(try await worker.result(of: flow, id: "r") == "1 stepFailed")
        }
        #expect(try await bench.database.query("SELECT name FROM seats").count == 1)
    }

    @Test func `the time is the same in every replay, and a run sleeps until a date`() async throws {
        let bench = try await WorkflowBench()
        let flow = Workflow("flow") { (_: Int, step) -> [Double] in
            let start: Date = try await step.now()
            for date in [Date.distantPast, Date(timeIntervalSince1970: .nan)] {
                try await step.sleep("past", until: date)
            }
            try await step.sleep("due", until: start + 60.1)
            return try await [start, step.now()].map(\.timeIntervalSince1970)
        }
        let endless = Workflow("endless") { (_: Int, step) in try await step.sleep("ever", until: .distantFuture) }
        try await bench.worker().with(flow).with(endless).running { worker in
            try await worker.start(flow, id: "r", input: 0)
            try await worker.start(endless, id: "e", input: 0)
            try await worker.reach("e", .waiting)
            #expect(try await worker.reach("r", .waiting, at: "due")?.pending?.until == 1_060_100)
            bench.advance(by: .seconds(61))
            #expect(try await worker.result(of: flow, id: "r") == [1_000, 1_061])
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a replay does not take the progress back`(engine: Engine) async throws {
        let bench = try await WorkflowBench(engine)
        let flow = Workflow("flow") { (_: Int, step) in
            for done in 1...2 {
                try await step.report(done)
                _ = try await step.wait(for: go)
            }
            try await step.report(3)
        }
        let worker = try bench.worker().with(flow)
        try await worker.start(flow, id: "r", input: 0)
        #expect(try await worker.progress(of: "r", as: Int.self) == nil)
        try await worker.running { worker in
            for done in 1...2 {
                try await worker.reach("r", .waiting)
                #expect(try await worker.progress(of: "r", as: Int.self) == done)
                try await worker.send(go, true, to: "r")
            }
            try await worker.reach("r", .completed)
        }
        #expect(try await worker.progress(of: "r", as: Int.self) == 3)
        #expect(try await worker.progress(of: "other", as: Int.self) == nil)
    }
}
