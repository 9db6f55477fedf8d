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
        func pass(_ count: Int) { for place in 0..<count { _ = novelty.observe(Double(place % 2)) } }
        func novel(_ value: Double) -> Double {
            var copy = novelty
            return copy.observe(value)
        }
        pass(100)
        #expect(novelty.observe(50) > 0.3)
        pass(Novelty.generation)
        #expect(novel(50) == 0)
        pass(Novelty.generation)
        #expect(novel(50) > 0.3)
    }

    @Test func `an alarm stands for its event until things get much worse`() {
        var alarm = AnomalyAlarm()
        let steady = (0...AnomalyAlarm.quietSamples + 1).map { _ in alarm.score(0.1) }
        #expect(steady.indices.filter { steady[$0] > 0 } == [0, AnomalyAlarm.quietSamples + 1])
        #expect(alarm.score(0.1 * 3 * AnomalyAlarm.escalation) > 0.9)
    }
}
