import TestSupport
import Testing

@Suite struct TwoPhaseSearchTests {
    private static let steps = 400

    @Test func `under seeded faults, a transfer commits everywhere or nowhere, as reported`()
        async throws
    {
        let seeds = Search.seeds(15, of: 1...1_000)
        var committed = 0
        for seed in seeds {
            let simulation = try TwoPhaseSimulation(seed: seed)
            await #expect(throws: Never.self, "seed \(seed)") { try await simulation.run(steps: Self.steps) }
            committed += simulation.committed
        }
        #expect(seeds.count == 1 || committed > 3 * seeds.count)
    }

    @Test(arguments: [0, 8]) func `a crash after each single message is recovered`(faults: Int) async throws {
        for seed in Search.seeds(1, of: 1...10) {
            for steps in 0..<Search.count(30, of: 250) {
                await #expect(throws: Never.self, "seed \(seed), \(steps) steps") {
                    try await TwoPhaseSimulation(seed: seed, faults: faults).run(steps: steps)
                }
            }
        }
    }

    @Test func `a decision whose duplicate arrives after a log outage is not rolled back`() async throws {
        try await TwoPhaseSimulation(seed: 201_656_962).run(steps: Self.steps)
    }

    @Test func `a seed gives the same run again`() async throws {
        let runs = [try TwoPhaseSimulation(seed: 2), try TwoPhaseSimulation(seed: 2)]
        for run in runs { try await run.run(steps: Self.steps) }
        #expect(runs[0].trace == runs[1].trace && runs[0].trace.count > Self.steps / 2)
    }

    @Test(arguments: PlantedBug.allCases) func `a planted bug is found`(bug: PlantedBug) async throws {
        for seed: UInt64 in 1...1_000 {
            do {
                try await TwoPhaseSimulation(seed: seed, bug: bug).run(steps: Self.steps)
            } catch let broken as TwoPhaseSimulation.Broken {
                print("\(bug): seed \(seed): \(broken)")
                return
            }
        }
        Issue.record("\(bug) is not found")
    }
}
