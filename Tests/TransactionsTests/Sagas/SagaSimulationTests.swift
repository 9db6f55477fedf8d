import TestSupport
import Testing

@testable import ApusTransactions

struct SagaSimulationTests {
    @Test(arguments: SagaSimulation.Shape.allCases)
    func `all or nothing is done, whoever crashes wherever`(shape: SagaSimulation.Shape) {
        var (ends, runs, interventions) = (Set<SagaPhase>(), 0, 0)
        let seeds = Search.seeds(shape == .tcc ? 24 : 12, of: 1...1_000)
        for seed in seeds {
            let first = SagaSimulation(shape, seed: seed)
            var wrongs = first.run()
            for point in 1...first.points where wrongs.isEmpty {
                let again = SagaSimulation(shape, seed: seed, crashingAt: point)
                wrongs = again.run().map { "crash \(point): \($0)" }
                ends.insert(again.disk.phase)
                (runs, interventions) = (runs + 1, interventions + again.interventions)
            }
            #expect(wrongs == [], "seed \(seed)")
        }
        print("\(shape): \(seeds.count) seeds, \(runs) crash points, \(interventions) interventions")
        #expect(seeds.count == 1 || ends == [.succeeded, .compensated] && interventions > 0)
    }

    @Test(arguments: SagaSimulation.Bug.allCases)
    func `the search finds a planted bug`(bug: SagaSimulation.Bug) throws {
        let seed = try #require((1...1_000).first { !SagaSimulation(.mixed, seed: $0, bug: bug).run().isEmpty })
        #expect(SagaSimulation(.mixed, seed: seed).run() == [], "it is not the bug that was found")
        print("\(bug): seed \(seed): \(SagaSimulation(.mixed, seed: seed, bug: bug).run()[0].prefix(80))")
    }

    @Test func `a seed gives the same run again`() {
        let (one, other) = (SagaSimulation(.mixed, seed: 3), SagaSimulation(.mixed, seed: 3))
        #expect(one.run() == other.run() && one.disk == other.disk && one.points == other.points)
    }
}
