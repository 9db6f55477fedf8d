import TestSupport
import TestTiers
import Testing

struct PartitionSimulationTests {
    @Test func `there is one writer at a time, and exactly the stock is sold`() {
        let seeds: [UInt64] = Search.seeds(12, of: 1...2_000)
        var counts: [SimulatedWorld.Situation: Int] = [:]
        for seed in seeds {
            let simulation = PartitionSimulation(seed: seed)
            #expect(simulation.run() == nil, "APUS_SEED=\(seed)")
            counts.merge(simulation.world.counts, uniquingKeysWith: +)
        }
        let situations: [SimulatedWorld.Situation] = SimulatedWorld.Situation.allCases
        print("\(seeds.count) seeds:", situations.map { "\($0) \(counts[$0, default: 0])" }.joined(separator: ", "))
        // A seed has at most one failover, so only the full search reaches all its outcomes.
        let rare: Set<SimulatedWorld.Situation> = [
            .failoverOfHome, .failoverOfBorrower, .supersededSlot, .writeAtLoser, .recopiedSlot, .acceptedLoss,
            .catalogGivenBack, .forgottenLoan, .forgottenReport,
        ]
        let missing = situations.filter { counts[$0] == nil && (seeds.count >= 1_000 || !rare.contains($0)) }
        if seeds.count > 1 { #expect(missing == []) }
    }

    @Test(.tags(.prove), arguments: SimulatedWorld.Bug.allCases)
    func `the search finds a planted bug`(bug: SimulatedWorld.Bug) throws {
        // The search for a rare bug begins at a seed that is known to expose it.
        let starts: [SimulatedWorld.Bug: UInt64] = [
            .slotsReadBeforeFence: 483, .noFreeze: 6, .noBarrier: 22, .cancelDoesNotWait: 29, .releaseWhileHalted: 11,
            .copiesKept: 9, .catalogNotRecovered: 37, .ownerNotBoundToServer: 184, .copyTrusted: 58,
            .giftCountedTwice: 2, .removedWithStock: 6, .haltNotStored: 85_879_558, .comparedOnce: 85_880_380,
            .receiptsNotReported: 108, .returnsNotAcknowledged: 12, .noVerification: 33, .markNotChecked: 18,
        ]
        let start: UInt64 = starts[bug, default: 1]
        let seeds: Range<UInt64> = start..<start + 2_000
        let seed: UInt64 = try #require(seeds.first { PartitionSimulation(seed: $0, bug: bug).run() != nil })
        #expect(PartitionSimulation(seed: seed).run() == nil, "seed \(seed) also fails without the bug")
    }

    @Test func `a seed gives the same run again`() {
        let first = PartitionSimulation(seed: Search.seed(3))
        let second = PartitionSimulation(seed: Search.seed(3))
        #expect(first.run() == second.run())
        #expect(first.world.counts == second.world.counts && first.world.now == second.world.now)
    }
}
