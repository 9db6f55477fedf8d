import ApusAnomaly
import ApusPrimitives
import Foundation
import NAB

/// Scores the detectors on a folder of NAB, and prints the tables of ../RESULTS.md.
@main
struct AnomalyBenchmark {
    private static let profiles = ["standard", "reward_low_FP_rate", "reward_low_FN_rate"]
    /// A detector by itself has less evidence than all four, so its alarm is tried with these multiples of it.
    private static let gains = [1, 1.5, 2, 3, 4, 6, 8, 12, 16, 24]

    let corpus: NABCorpus
    /// For each series and row.
    let verdicts: [[AnomalyVerdict]]

    static func main() {
        do {
            guard CommandLine.arguments.count == 2 else { fail("usage: anomaly-benchmark FOLDER") }
            let corpus = try NABCorpus(folder: URL(filePath: CommandLine.arguments[1]))
            let windows = corpus.series.reduce(0) { $0 + $1.windows.count }
            guard windows > 0 else { fail("no series has a window") }
            let began = clock()
            let benchmark = AnomalyBenchmark(corpus: corpus, verdicts: corpus.series.map(verdicts))
            let rows = corpus.series.reduce(0) { $0 + $1.values.count }
            let microseconds = Double(clock() - began) / Double(rows)
            print(
                "\(corpus.series.count) series, \(rows) rows, \(windows) windows; "
                    + String(format: "%.1f µs of CPU a sample, ", microseconds)
                    + "\(MemoryLayout<AnomalyDetector>.size) bytes a metric\n")
            benchmark.printScores()
            benchmark.printConfidence()
        } catch {
            fail("\(error)")
        }
    }

    private static func fail(_ message: String) -> Never {
        FileHandle.standardError.write(Data("\(message)\n".utf8))
        exit(1)
    }

    private static func verdicts(on series: NABCorpus.Series) -> [AnomalyVerdict] {
        var detector = AnomalyDetector()
        return zip(series.values, series.seconds).map { detector.observe($0, at: .zero + .seconds($1)) }
    }

    private func printScores() {
        print("| detector | profile | score | windows found | false alarms |")
        print("| --- | --- | ---: | ---: | ---: |")
        let ensemble = scorer(verdicts.map { $0.map(\.score) })
        printRows("ensemble", ensemble.best)
        printRows("ensemble at 0.5, `isAlarm`") { ensemble.outcome($0, threshold: 0.5) }
        for (member, detector) in AnomalyVerdict.Detector.allCases.enumerated() {
            let scorers = Self.gains.map { gain in
                scorer(
                    verdicts.map { series in
                        var alarm = AnomalyAlarm()
                        return series.map { alarm.score(gain * $0.evidence[member]) }
                    })
            }
            printRows(detector.rawValue) { costs in scorers.map { $0.best(costs) }.sorted { $0.score > $1.score }[0] }
        }
        let gaussian = scorer(corpus.series.map { WindowedGaussian.scores(of: $0.values) })
        printRows("windowed Gaussian", gaussian.best)
    }

    private func scorer(_ scores: [[Double]]) -> NABScorer {
        NABScorer(zip(scores, corpus.series).map { ($0, $1.windows) })
    }

    private func printRows(_ name: String, _ outcome: (NABScorer.Costs) -> NABScorer.Outcome) {
        for profile in Self.profiles {
            guard let costs = corpus.profiles[profile] else { Self.fail("there is no profile \(profile)") }
            let outcome = outcome(costs)
            let score = String(format: "%.1f", outcome.score)
            print("| \(name) | \(profile) | \(score) | \(outcome.windowsFound) | \(outcome.falseAlarms) |")
        }
    }

    /// Whether surer alarms are more often right.
    private func printConfidence() {
        let alarms = zip(verdicts, corpus.series).flatMap { verdicts, series in
            verdicts.indices.dropFirst(NABScorer.probation(rows: verdicts.count)).filter { verdicts[$0].isAlarm }.map {
                row in (confidence: verdicts[row].confidence, isRight: series.windows.contains { $0.contains(row) })
            }
        }
        print("\n| confidence | alarms | within a window |\n| --- | ---: | ---: |")
        for range in [0..<0.3, 0.3..<0.6, 0.6..<1] {
            let within = alarms.filter { range.contains($0.confidence) }
            print(
                "| \(range.lowerBound) to \(range.upperBound) | \(within.count) | \(within.count(where: \.isRight)) |")
        }
    }
}
