import NAB
import Testing

@testable import ApusAnomaly

struct NoveltyTests {
    @Test func `the ranges cover all that they were given, and stay few`() {
        var noise = Noise(seed: 1)
        var ranges = CoveredRanges()
        let values = noise.normal(200).map { $0 * $0 * $0 }
        for value in values {
            ranges.cover(value) { $1 - $0 }
            #expect(ranges.count <= CoveredRanges.maxCount)
        }
        #expect(ranges.count == CoveredRanges.maxCount)
        #expect(values.allSatisfy { value in ranges.distance(to: value) { $1 - $0 } == 0 })
        // The widest gap is never the one that is closed.
        let gaps = zip(values.sorted(), values.sorted().dropFirst())
        let (low, high) = gaps.max { $0.1 - $0.0 < $1.1 - $1.0 } ?? (0, 0)
        #expect(abs(ranges.distance(to: (low + high) / 2) { $1 - $0 } - (high - low) / 2) < 1e-9)
    }

    @Test func `a value is remembered for one generation, and forgotten after two`() {
        var novelty = Novelty()
        func pass(_ count: Int) { for index in 0..<count { _ = novelty.observe(Double(index % 2)) } }
        func novel(_ value: Double) -> Double {
            var copy = novelty
            return copy.observe(value)
        }
        pass(100)
        #expect(novelty.observe(50) > 0.2)
        pass(Novelty.generation)
        #expect(novel(50) == 0)
        pass(Novelty.generation)
        #expect(novel(50) > 0.3)
    }

    @Test func `a value between known ones is new`() {
        var novelty = Novelty()
        for index in 0..<200 { _ = novelty.observe(index == 50 ? 1000 : Double(index % 2)) }
        #expect(novelty.observe(1000) == 0 && novelty.observe(1.05) == 0)
        #expect(novelty.observe(300) > 0.2)
    }

    @Test func `an event raises one alarm, until it ends or gets much worse`() {
        var alarm = AnomalyAlarm()
        func alarms(_ evidence: Double, count: Int) -> Int { (0..<count).count { _ in alarm.score(evidence) >= 0.5 } }
        #expect(alarms(1, count: 2000) == 1)
        #expect(alarms(0, count: AnomalyAlarm.quietSamples.upperBound - 1) + alarms(0.5, count: 1) == 0)
        #expect(alarms(0, count: AnomalyAlarm.quietSamples.upperBound) + alarms(1, count: 1) == 1)
        #expect(alarms(1.1 * AnomalyAlarm.escalation, count: 5) == 1)
    }
}
