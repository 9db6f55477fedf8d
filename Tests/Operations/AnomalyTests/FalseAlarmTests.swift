import ApusAnomaly
import ApusPrimitives
import NAB
import TestSupport
import Testing

/// The full search applies the limits to each distribution. The short run has too few samples, and pools them.
struct FalseAlarmTests {
    private var noise = Noise(seed: Search.seed(1))

    @Test mutating func `stationary noise raises at most one alarm in 10,000 samples`() {
        let rows = Search.count(3500, of: 100_000)
        let alarms: [Int] = Noise.Distribution.allCases.map { distribution in
            evaluate(noise.samples(rows, of: distribution), every: .seconds(60)).count { $0.isAlarm }
        }
        #expect(alarms.reduce(0, +) <= alarms.count * rows / 10_000, "\(alarms)")
        #expect(!Search.isWhole || alarms.allSatisfy { $0 <= rows / 10_000 }, "\(alarms)")
    }

    @Test mutating func `at most one in twenty files of 60 rows raises an alarm, and a spike in each is found`() {
        let files = Search.count(20, of: 1000)
        var alarmed: [Int] = []
        var missed = 0
        for distribution in Noise.Distribution.allCases {
            alarmed.append(0)
            for file in 0..<files {
                var detector = AnomalyDetector()
                var hasAlarmed = false
                let values = noise.samples(60, of: distribution)
                // Now and then a heavy tail has a value of its own that is as large as any fixed spike.
                let clearSpike = max(2 * distribution.spike, 4 * values.reduce(0) { max($0, abs($1)) })
                for (row, value) in values.enumerated() {
                    if row == 30 + 7 * file % 30 {
                        var copies = (detector, detector)
                        if !copies.0.observe(distribution.spike, at: .zero).isAlarm { missed += 1 }
                        let verdict = copies.1.observe(clearSpike, at: .zero)
                        #expect(verdict.isAlarm && verdict.confidence > 0, "\(distribution), file \(file)")
                    }
                    if detector.observe(value, at: .zero).isAlarm { hasAlarmed = true }
                }
                if hasAlarmed { alarmed[alarmed.count - 1] += 1 }
            }
        }
        #expect(missed <= Search.count(0, of: alarmed.count * files / 500))
        #expect(alarmed.reduce(0, +) <= alarmed.count * files / 20, "\(alarmed)")
        #expect(!Search.isWhole || alarmed.allSatisfy { $0 <= files / 20 }, "\(alarmed)")
    }

    @Test mutating func `an outlier in the warm-up does not hide a spike`() {
        var values = noise.normal(32, mean: 100, deviation: 5)
        values[10] = 250
        #expect(evaluate(values + [450]).last?.isAlarm == true)
    }

    @Test mutating func `an alarm does not hide a much larger spike just after it`() {
        let verdicts = evaluate(noise.normal(40, mean: 100, deviation: 5) + [200, 100, 900, 100, 1000])
        #expect(verdicts.indices.filter { verdicts[$0].isAlarm } == [40, 42])
    }

    @Test mutating func `a metric that wanders raises no alarm just after the warm-up`() {
        for _ in 0..<Search.count(10, of: 100) {
            var level = 0.0
            let values: [Double] = noise.normal(60).map { step in
                level = 0.9 * level + step
                return level
            }
            #expect(!evaluate(values).contains { $0.isAlarm })
        }
    }

    @Test mutating func `with a longer history, a smaller spike in white noise is found`() {
        #expect(evaluate(noise.normal(1000, mean: 100, deviation: 5) + [140]).last?.isAlarm == true)
    }
}
