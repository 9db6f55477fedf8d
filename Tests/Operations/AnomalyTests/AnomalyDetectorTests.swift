import ApusPrimitives
import Foundation
import NAB
import TestSupport
import Testing

@testable import ApusAnomaly

struct AnomalyDetectorTests {
    private var noise = Noise(seed: Search.seed(1))

    @Test func `the sizes are those of the manual, and nothing is on the heap`() {
        #expect(MemoryLayout<QuantizedLSTM>.size == 300)
        #expect(MemoryLayout<AnomalyDetector>.size == 13_792)
        #expect(_isPOD(AnomalyDetector.self))
    }

    @Test(arguments: Search.seeds(5, of: 1...500))
    func `a fault right after the warm-up is an anomaly from its third sample until it is healed`(seed: UInt64) {
        var noise = Noise(seed: seed)
        let verdicts = evaluate(noise.normal(30, mean: 20) + noise.normal(40, mean: 250) + noise.normal(10, mean: 20))
        #expect(verdicts[..<30].allSatisfy { $0.status == .learning && $0.score == 0 && $0.confidence == 0 })
        #expect(verdicts[30].isAlarm && verdicts[30].status == .unusual)
        #expect(verdicts.indices.filter { verdicts[$0].isAnomalous } == Array(32..<74))
        #expect(verdicts[32..<74].allSatisfy { $0.direction == .above && abs($0.expected - 20) < 1 })
        #expect(verdicts[30].confidence < verdicts[32].confidence && verdicts[69].confidence > 0.85)
    }

    @Test func `the reason has the seen and expected values, and the detectors that agree`() {
        let ripple: [Double] = (0..<100).map { (index: Int) in Double(index % 3) }
        let verdicts = evaluate(ripple.map { $0 + 20 } + [250, 251, 252])
        #expect(verdicts[0].reason == "saw 20, still learning")
        #expect(
            verdicts[102].reason == """
                saw 252, expected 21 (usually 17 to 24.9); above that for 3 samples; 3 of 4 detectors agree: \
                range (a new level), LSTM (forecast 23.3), change point (rose 3 samples ago)
                """)
        let large = evaluate(ripple.map { $0 + 1e9 } + [999_999_950])
        #expect(large[100].reason.hasPrefix("saw 999999950, expected 1000000001 "))
    }

    @Test mutating func `the same fault is an anomaly each time`() {
        let cycle = noise.normal(60, mean: 100) + noise.normal(20, mean: 0)
        let verdicts = evaluate(Array(repeatElement(cycle, count: 6).joined()))
        for round in 0..<6 {
            #expect(verdicts[80 * round + 62].isAnomalous && verdicts[80 * round + 62].direction == .below)
            #expect(!verdicts[80 * round + 59].isAnomalous)
        }
    }

    @Test mutating func `neither a cold start nor one huge spike hides a later fault`() {
        let values = [5000, 900] + noise.normal(50, mean: 20) + [1e12] + noise.normal(30, mean: 20) + [60, 60, 60]
        #expect(evaluate(values).map(\.isAnomalous).firstIndex(of: true) == values.count - 1)
    }

    @Test mutating func `a lasting anomaly becomes the new normal`() {
        let values = noise.normal(50) + noise.normal(100, mean: 50)
        let verdicts = evaluate(values, AnomalySettings(acceptAfterSamples: 60))
        #expect(verdicts.lastIndex { $0.isAnomalous } == 109)
        #expect(abs(verdicts[149].expected - 50) < 1)
    }

    @Test func `a constant is normal, and any change of it counts but for rounding and the tolerance`() {
        let flat = [Double](repeating: 0.3, count: 60)
        #expect(evaluate(flat + [0.1 + 0.2]).dropFirst(30).allSatisfy { $0.status == .normal && $0.score == 0 })
        let changed = flat + [0.305, 0.305, 0.305]
        #expect(evaluate(changed)[60].isAlarm && evaluate(changed)[62].isAnomalous)
        for settings in [AnomalySettings(tolerance: 0.01), AnomalySettings(relativeTolerance: 0.1)] {
            #expect(evaluate(changed, settings).suffix(3).allSatisfy { $0.status == .normal })
            #expect(evaluate(flat + [0.4, 0.4, 0.4], settings)[62].isAnomalous)
        }
    }

    /// The full search runs a whole day of samples.
    @Test(arguments: ["normal", "heavy tail", "rare events"])
    mutating func `noise is no anomaly`(kind: String) {
        let values = noise.normal(Search.count(1500, of: 86_400)).map {
            kind == "normal" ? $0 : kind == "heavy tail" ? exp($0) : $0 > 2 ? 1 : 0
        }
        let verdicts = evaluate(values)
        // Within a day, three rare events do fall close together.
        let anomalies = zip(verdicts, verdicts.dropFirst()).count { !$0.isAnomalous && $1.isAnomalous }
        #expect(anomalies <= (kind == "rare events" ? Search.count(0, of: 2) : 0))
    }

    @Test mutating func `a day without its usual peak is found by the season`() throws {
        let values = (0..<24 * 20).map { (hour: Int) -> Double in
            let isPeak = (9..<17).contains(hour % 24) && hour < 24 * 19
            return noise.normal() + (isPeak ? 100 : 20)
        }
        let verdicts = evaluate(values, every: .seconds(3600))
        let usual = verdicts[(24 * 2)..<(24 * 19)]
        #expect(!usual.contains { $0.isAnomalous })
        let morning = verdicts[24 * 19 + 9]
        #expect(morning.isAlarm && morning.findings.contains { $0.detector == .seasonal })
        #expect(!morning.findings.contains(.range))
    }

    @Test func `a shift within the noise is found as a change point`() {
        // The seed is fixed, because some noise is already high before the shift, which makes it look older.
        var noise = Noise(seed: 1)
        let verdicts = evaluate(noise.normal(600) + noise.normal(60, mean: 1.5))
        let changes = verdicts.indices.suffix(60).flatMap { index in
            verdicts[index].findings.compactMap {
                if case .levelChange(.above, let age) = $0 { index - age } else { nil }
            }
        }
        #expect((585...610).contains(changes.first ?? 0))
    }

    @Test mutating func `a metric that freezes is found as a change point`() {
        let verdicts = evaluate(noise.normal(600) + repeatElement(0, count: 120))
        #expect(
            verdicts.suffix(120).flatMap(\.findings).contains {
                if case .jitterChange(.below, _) = $0 { true } else { false }
            })
    }

    @Test mutating func `a verdict depends on nothing after its sample, and is the same each time`() {
        let past = noise.normal(150) + noise.normal(10, mean: 9)
        #expect(evaluate(past + [1e9, -1e9]).dropLast(2) == evaluate(past))
    }

    @Test(arguments: [(1e-200, 0), (1e200, 0), (1000, 1e7), (-1, 3)] as [(Double, Double)])
    mutating func `unit and offset do not matter`(scale: Double, offset: Double) {
        let values = noise.normal(200) + noise.normal(20, mean: 12) + noise.normal(30)
        let (plain, moved) = (evaluate(values), evaluate(values.map { $0 * scale + offset }))
        #expect(plain.map(\.isAnomalous) == moved.map(\.isAnomalous) && plain.contains { $0.isAnomalous })
        // The LSTM's first weights have a sign, so a mirrored metric trains another network.
        guard scale > 0 else { return }
        #expect(zip(plain, moved).allSatisfy { $0.status == $1.status && abs($0.score - $1.score) < 1e-4 })
    }

    @Test mutating func `samples that are not finite are ignored`() {
        var (plain, disturbed) = (AnomalyDetector(), AnomalyDetector())
        for (index, value) in (noise.normal(60) + [50, 50, 50]).enumerated() {
            let time = MonotonicTime.zero + .seconds(index)
            #expect(disturbed.observe([.nan, .infinity, -.infinity][index % 3], at: time).status == .missing)
            #expect(disturbed.observe(value, at: time) == plain.observe(value, at: time))
        }
    }

    @Test(arguments: Search.seeds(6, of: 1...500))
    func `any values, times and settings give a sound verdict`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let edges = [
            0, 1, -1, .nan, .infinity, .greatestFiniteMagnitude, -1e308, Double.leastNonzeroMagnitude, 0x1p-1030,
        ]
        func any<Element>(_ all: [Element]) -> Element { all[Int(random.next() % UInt64(all.count))] }
        let counts = [.min, 0, 1, 40, Int.max]
        var detector = AnomalyDetector(
            seed % 2 == 0
                ? AnomalySettings()
                : AnomalySettings(
                    warmUpSamples: any([.min, 12]), tolerance: any(edges), relativeTolerance: any(edges),
                    lastingSamples: any(counts), acceptAfterSamples: any(counts)))
        var value = 0.0
        for _ in 0..<250 {
            if random.next() % 4 == 0 { value = any([any(edges), Double(bitPattern: random.next())]) }
            let time = any([.min, .max, 0, Int64(truncatingIfNeeded: random.next())])
            let verdict = detector.observe(value, at: MonotonicTime(nanoseconds: time))
            #expect((0...1).contains(verdict.score) && (0...1).contains(verdict.confidence))
            #expect(verdict.expected.isFinite && verdict.evidence.sum().isFinite && !verdict.reason.isEmpty)
        }
        #expect(throws: Never.self) { try AnomalyDetector(snapshot: detector.snapshot()) }
    }
}
