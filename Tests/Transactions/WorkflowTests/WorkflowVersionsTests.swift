import ApusSQL
import ApusTransactions
import TestSupport
import TestTiers
import Testing

/// Two versions of a program on one database.
struct WorkflowVersionsTests {
    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a run that does not fit the code waits for a worker that it fits`(engine: Engine) async throws {
        let bench = try await WorkflowBench(engine)
        let old = Workflow("parcel") { (_: Int, _) in }
        let new = Workflow("parcel") { (_: Double, _) in }
        try await bench.worker("old") { $0.maxConcurrent = 1 }.with(old).running { worker in
            try await worker.start(new, id: "new", input: 0.5)
            bench.advance(by: .seconds(1))
            try await worker.start(old, id: "old", input: 1)
            try await worker.reach("old", .completed)
            #expect(try await worker.status(of: "new")?.phase == .queued)
            #expect(try await bench.database.query("SELECT id FROM apus_workflows WHERE token = 1").count == 2)
        }
        try await bench.worker("new").with(new).running { worker in
            try await worker.reach("new", .completed)
        }
    }

    @Test func `members of the input that a worker does not know survive when it starts over`() async throws {
        struct Old: Codable { var round: Int }
        struct New: Codable { var round: Int, note: String? }
        let bench = try await WorkflowBench()
        let old = Workflow("loop") { (input: Old, steps) in
            if input.round == 0 { try await steps.startOver(with: Old(round: 1)) }
        }
        try await bench.worker().with(old).running { worker in
            try await worker.start(Workflow("loop") { (_: New, _) in }, id: "r", input: New(round: 0, note: "x"))
            try await worker.reach("r", .completed)
            #expect(try await worker.history(of: "r").input == #"{"note":"x","round":1}"#)
        }
    }

    @Test func `a worker that would erase unknown members of an element by starting over leaves the run`() async throws
    {
        struct Old: Codable { var round: Int }
        struct New: Codable { var round: Int, note: String? }
        let bench = try await WorkflowBench()
        let old = Workflow("loop") { (input: [Old], steps) in
            if input[0].round == 0 { try await steps.startOver(with: [Old(round: 1)]) }
        }
        let new = Workflow("loop") { (input: [New], steps) in
            if input[0].round == 0 { try await steps.startOver(with: [New(round: 1, note: input[0].note)]) }
        }
        try await bench.worker().with(old).running { worker in
            try await worker.start(new, id: "r", input: [New(round: 0, note: "x")])
            try await eventually {
                try await !bench.database.query("SELECT 1 FROM apus_workflows WHERE error LIKE '%would erase%'").isEmpty
            }
        }
        try await bench.worker("new").with(new).running { worker in
            try await worker.reach("r", .completed)
            #expect(try await worker.history(of: "r").input == #"[{"note":"x","round":1}]"#)
        }
    }
}
