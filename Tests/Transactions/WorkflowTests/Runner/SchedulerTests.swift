import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusTransactions

struct SchedulerTests {
    private static let mutants = ForeignProgram.tests.appending(path: "Simulation/scripts/mutants-runner").path

    @Test func `schedulers keep their limits, order and turns, and start every run`() {
        for seed in Search.seeds(12, of: 1...1_000) {
            var simulation = SchedulerSimulation(seed: seed)
            let violation = simulation.run()
            #expect(violation == nil, "APUS_SEED=\(seed)")
        }
    }

    @Test func `a seed always gives the same starts`() {
        let starts = [4, 4, 8].map { (seed: UInt64) in
            var simulation = SchedulerSimulation(seed: seed)
            _ = simulation.run()
            return simulation.checker.starts
        }
        #expect(starts[0] == starts[1])
        #expect(starts[0] != starts[2])
    }

    @Test func `a busy runner waits a second before it reads again the pages of tenants that are all held back`() {
        var scheduler = RunScheduler(capacity: 1)
        for kind in ["busy", "held"] { scheduler.register(kind, limits: RunLimits()) }
        scheduler.announce(RunLane(name: "busy"), dueAt: 0)
        // The second page is empty, and so ends the pass.
        for tenants in [(0..<LaneRotation.maxLanes).map { "t\($0)" }, []] {
            scheduler.found(tenants, of: "held", priority: 0, at: 0)
        }
        scheduler.beginSurvey(pausedKinds: [], at: 999)
        #expect(scheduler.page(of: "held", priority: 0) == nil)
        scheduler.beginSurvey(pausedKinds: [], at: 1_000)
        #expect(scheduler.page(of: "held", priority: 0) == .first)
    }

    /// A mutation that no longer matches the source proves nothing.
    @Test func `each planted bug still fits the source`() async throws {
        try await ForeignProgram([Self.mutants, "--check"]).run()
    }

    @Test(.tags(.prove), .enabled(if: Search.isWhole, "make prove hunts them"), .timeLimit(.minutes(15)))
    func `each planted bug is found`() async throws {
        let output = try await ForeignProgram([Self.mutants]).run()
        let planted = try FileManager.default.contentsOfDirectory(
            atPath: ForeignProgram.tests.appending(path: "Transactions/WorkflowTests/Runner/Mutations").path)
        #expect(output.split(separator: "\n").count { $0.contains(": seed ") } == planted.count)
    }
}
