import ApusAnomaly
import ApusPrimitives
import NAB
import TestSupport
import Testing

/// The full search applies the limits to each distribution. The slice is too small for that, and applies them to all.
struct FalseAlarmTests {
    private var noise = Noise(seed: Search.seed(1))

    @Test mutating func `stationary noise raises at most one alarm in 10,000 samples`() {
        let rows = Search.count(3500, of: 100_000)
        let alarms: [Int] = Noise.Distribution.allCases.map { distribution in
            judge(noise.samples(rows, of: distribution), every: .seconds(60)).count { $0.isAlarm }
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
                for (row, value) in noise.samples(60, of: distribution).enumerated() {
                    if row == 30 + 3 * file % 30, !hasAlarmed {
                        var copy = detector
                        let verdict = copy.observe(distribution.spike, at: .zero)
                        if !verdict.isAlarm { missed += 1 }
                        #expect(!verdict.isAlarm || verdict.confidence > 0)
                    }
                    if detector.observe(value, at: .zero).isAlarm { hasAlarmed = true }
                }
                if hasAlarmed { alarmed[alarmed.count - 1] += 1 }
            }
        }
        // In a few of a thousand files, a heavy tail has a value of its own that is nearly as large as the spike.
        #expect(missed <= Search.count(0, of: alarmed.count * files / 100))
        #expect(alarmed.reduce(0, +) <= alarmed.count * files / 20, "\(alarmed)")
        #expect(!Search.isWhole || alarmed.allSatisfy { $0 <= files / 20 }, "\(alarmed)")
    }

    @Test mutating func `a metric that wanders raises no alarm just after the warm-up`() {
        for _ in 0..<Search.count(10, of: 100) {
            var level = 0.0
            let values: [Double] = noise.normal(60).map { step in
                level = 0.9 * level + step
                return level
            }
            #expect(!judge(values).contains { $0.isAlarm })
        }
    }

    @Test mutating func `with a longer history, a smaller spike in white noise is found`() {
        #expect(judge(noise.normal(1000, mean: 100, deviation: 5) + [140]).last?.isAlarm == true)
    }
}
