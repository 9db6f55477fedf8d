import ApusPrimitives
import ApusPromQL
import Foundation
import TestSupport
import Testing

/// Random series, on which the results of queries are compared with those of `promtool`.
struct Oracle {
    static let interval: Int64 = 20_000
    static let length = 90

    private(set) var series: [Series] = []

    /// Values are multiples of a quarter, so that their sum is the same in any order.
    init(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        for (job, instance) in [("api", "a:1"), ("api", "b:2"), ("db", "a:1"), ("db", "c:3")] {
            let labels = ["job": job, "instance": instance]
            add(Labels(name: "gauge", labels), &random) { _, random in
                Double(Int.random(in: -40...80, using: &random)) / 4
            }
            add(Labels(name: "odd", labels), &random) { _, random in
                [0, 1, -2, 2.5, 7, 3, .nan, .infinity, -.infinity].randomElement(using: &random) ?? 0
            }
            for code in ["200", "500"] {
                add(Labels(name: "total", labels.merging(["code": code]) { $1 }), &random) { last, random in
                    (Int.random(in: 0..<25, using: &random) == 0 ? 0 : last)
                        + Double(Int.random(in: 0...9, using: &random))
                }
            }
        }
        for job in ["api", "db"] {
            add(Labels(name: "info", ["job": job, "team": "team \(job)"]), &random) { _, _ in 1 }
            for (index, bound) in ["0.1", "0.5", "1", "1.0", "+Inf"].enumerated() {
                add(Labels(name: "time_bucket", ["job": job, "le": bound]), &random) { last, random in
                    last + Double(3 * index + Int.random(in: 0...4, using: &random))
                }
            }
        }
    }

    /// Adds a series with stale markers and gaps, some of which are longer than the lookback.
    private mutating func add(
        _ labels: Labels, _ random: inout SeededRandom, next: (Double, inout SeededRandom) -> Double
    ) {
        var (samples, value, index) = ([Sample](), 0.0, Int.random(in: 0...6, using: &random))
        while index < Self.length {
            value = next(value, &random)
            let dice = Int.random(in: 0..<60, using: &random)
            samples.append(Sample(time: Int64(index) * Self.interval, value: dice < 2 ? Sample.staleValue : value))
            index += dice == 1 ? 4 : dice == 2 ? 17 : dice < 8 ? 2 : 1
        }
        series.append(Series(labels: labels, samples: samples))
    }

    /// Records an issue for each query on which we differ: in the series, in a value, or in whether it fails.
    ///
    /// - Returns: how many had a result that was not empty.
    @discardableResult
    func compare(_ cases: [(query: String, time: Int64)], tolerance: Double) async throws -> Int {
        let (results, source) = (try await promtoolResults(cases), MemorySeries(series))
        try #require(results.count == cases.count)
        for ((text, time), theirs) in zip(cases, results) {
            let ours = Result { try QueryEngine().instant(Query(text), at: time, in: source) }
            let samples = (try? ours.get())?.samples?.sorted { $0.labels < $1.labels }
            let agrees =
                samples?.count == theirs?.count
                && zip(samples ?? [], theirs ?? []).allSatisfy {
                    $0.labels == $1.labels
                        && ($0.value == $1.value || $0.value.isNaN && $1.value.isNaN
                            || abs($0.value - $1.value) <= tolerance * max(1, min(abs($0.value), abs($1.value))))
                }
            let shown = [samples, theirs].map {
                $0.map { $0.map { "\($0.labels) \($0.value)" }.joined(separator: "; ") }
            }
            // Prometheus runs an inner subquery at times that the outer one does not read, and may fail or panic there.
            if theirs == nil, text.matches(of: #/\[\w+:\w*\]/#).count > 1 { continue }
            if !agrees {
                Issue.record("\(text) at \(time)\nours: \(shown[0] ?? "\(ours)")\npromtool: \(shown[1] ?? "fails")")
            }
        }
        return results.count { $0?.isEmpty == false }
    }

    /// Returns promtool's result for each query, or nil if it fails. A wrong expectation makes promtool print it.
    private func promtoolResults(_ cases: [(query: String, time: Int64)]) async throws -> [[InstantSample]?] {
        let input = series.map { series in
            let values = (0..<Int64(Self.length)).map { index in
                series.samples.first { $0.time == index * Self.interval }.map { $0.isStale ? "stale" : "\($0.value)" }
                    ?? "_"
            }
            return ["series": "\(series.labels)", "values": values.joined(separator: " ")]
        }
        let tests: [[String: Any]] = cases.map {
            ["expr": $0.query, "eval_time": "\($0.time)ms", "exp_samples": [["labels": "never", "value": 1]]]
        }
        // Samples are loaded up to the last time that is asked for; negative offsets look beyond the others.
        let last: [String: Any] = ["expr": "never", "eval_time": "1h"]
        let file = [
            "tests": [["interval": "\(Self.interval)ms", "input_series": input, "promql_expr_test": tests + [last]]]
        ]
        let folder = try TemporaryDirectory()
        try JSONSerialization.data(withJSONObject: file, options: .withoutEscapingSlashes).write(
            to: folder.url.appending(path: "test.json"))
        let output = try await ForeignProgram(["promtool", "test", "rules", folder.file("test.json")]).outcome().output
        return try output.components(separatedBy: "\n    expr: ").dropFirst().map { section in
            guard let got = section.components(separatedBy: "\n        got: ").dropFirst().first else { return nil }
            return try got.components(separatedBy: "{").dropFirst().map { sample in
                let parts = sample.components(separatedBy: "} ")
                let value = try #require(Double(parts[1].prefix { $0 != "," && $0 != "\n" }))
                return InstantSample(labels: try Labels(parsing: "{\(parts[0])}"), value: value)
            }.sorted { $0.labels < $1.labels }
        }
    }
}
