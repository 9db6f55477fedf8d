import TestSupport
import Testing

@testable import ApusTransactions

struct SagaSimulationTests {
    @Test(arguments: SagaSimulation.Shape.allCases)
    func `all or nothing is done, whichever process crashes at any point`(shape: SagaSimulation.Shape) {
        crashEverywhere(in: shape, skipping: .nothing)
    }

    @Test(arguments: SagaSimulation.Shape.allCases)
    func `all or nothing is done when only decisions are saved`(shape: SagaSimulation.Shape) {
        crashEverywhere(in: shape, skipping: .steps)
    }

    @Test func `all or nothing is done when branches with a fixed state share their saves`() {
        crashEverywhere(in: .mixed, skipping: .branches)
    }

    private func crashEverywhere(in shape: SagaSimulation.Shape, skipping: SagaMachine.Skipping) {
        let seeds = Search.seeds(shape == .tcc ? 24 : 12, of: 1...1_000)
        var (ends, runs, interventions, skippedSaves) = (Set<SagaPhase>(), 0, 0, 0)
        for seed in seeds {
            let first = SagaSimulation(shape, skipping: skipping, seed: seed)
            var wrongs = first.run()
            skippedSaves += first.skippedSaves
            for point in 1...first.points where wrongs.isEmpty {
                let again = SagaSimulation(shape, skipping: skipping, seed: seed, crashingAt: point)
                wrongs = again.run().map { "crash \(point): \($0)" }
                ends.insert(again.disk.phase)
                (runs, interventions) = (runs + 1, interventions + again.interventions)
            }
            #expect(wrongs == [], "seed \(seed)")
        }
        print(
            "\(shape), skipping \(skipping): \(seeds.count) seeds, \(runs) crash points, \(interventions) interventions"
        )
        #expect(seeds.count == 1 || ends == [.succeeded, .compensated] && interventions > 0)
        #expect(seeds.count == 1 || (skippedSaves > 0) == (skipping != .nothing))
    }

    @Test(arguments: SagaSimulation.Bug.allCases)
    func `the search finds a planted bug`(bug: SagaSimulation.Bug) throws {
        func run(_ seed: UInt64, with planted: SagaSimulation.Bug?) -> [String] {
            SagaSimulation(.mixed, skipping: bug.needsSkipping ? .steps : .nothing, seed: seed, bug: planted).run()
        }
        let seed = try #require((1...1_000).first { !run($0, with: bug).isEmpty })
        #expect(run(seed, with: nil) == [], "it is not the bug that was found")
        print("\(bug): seed \(seed): \(run(seed, with: bug)[0].prefix(80))")
    }

    @Test func `a seed gives the same run again`() {
        let (one, other) = (SagaSimulation(.mixed, seed: 3), SagaSimulation(.mixed, seed: 3))
        #expect(one.run() == other.run() && one.disk == other.disk && one.points == other.points)
    }
}
