import ApusAnomaly
import ApusPrimitives
import Foundation
import NAB

/// The verdicts of a detector with the default settings on each series of a corpus.
struct CorpusRun {
    let series: [LabelledSeries]
    /// The verdict for each series and row.
    let verdicts: [[AnomalyVerdict]]

    init(_ series: [LabelledSeries]) {
        self.series = series
        verdicts = series.map { series in
            var detector = AnomalyDetector()
            return zip(series.values, series.seconds).map { detector.observe($0, at: .zero + .seconds($1)) }
        }
    }

    /// Returns the scorer of one group, or of all series.
    func scorer(group: String? = nil) -> NABScorer {
        let chosen = series.indices.filter { group == nil || series[$0].group == group }
        return NABScorer(chosen.map { (verdicts[$0].map(\.score), series[$0].windows) })
    }

    /// Returns the scorer of alarms that are raised on a function of the detectors' evidence.
    func scorer(on evidence: (SIMD4<Double>) -> Double) -> NABScorer {
        NABScorer(
            zip(verdicts, series).map { verdicts, series in
                var alarm = AnomalyAlarm()
                let scores: [Double] = verdicts.map {
                    if $0.doublesRecord { alarm.rearm() }
                    return $0.status == .learning || $0.status == .missing ? 0 : alarm.score(evidence($0.evidence))
                }
                return (scores, series.windows)
            })
    }

    /// Prints NAB's standard score of `isAlarm`.
    func printGroups() {
        print("| group | windows | score | windows found | false alarms |\n| --- | ---: | ---: | ---: | ---: |")
        for group in Set(series.map(\.group)).sorted() {
            let windows = series.filter { $0.group == group }.reduce(0) { $0 + $1.windows.count }
            print("| \(group) | \(windows) | \(scorer(group: group).outcome(.standard, threshold: 0.5).cells) |")
        }
        print()
    }

    /// Prints how much the standard score depends on the threshold.
    func printThresholds() {
        print("| evidence for an alarm | score | windows found | false alarms |\n| --- | ---: | ---: | ---: |")
        for factor in [0.5, 0.7, 1, 1.4, 2] {
            let outcome = scorer { $0.sum() / factor }.outcome(.standard, threshold: 0.5)
            print("| × \(factor) | \(outcome.cells) |")
        }
        print()
    }

    /// Prints whether alarms with a higher confidence are more often correct.
    func printConfidence() {
        let alarms = zip(verdicts, series).flatMap { verdicts, series in
            verdicts.indices.dropFirst(NABScorer.probation(rows: verdicts.count)).filter { verdicts[$0].isAlarm }.map {
                row in (confidence: verdicts[row].confidence, isRight: series.windows.contains { $0.contains(row) })
            }
        }
        print("| confidence | alarms | within a window |\n| --- | ---: | ---: |")
        for range in [0..<0.3, 0.3..<0.6, 0.6..<1] {
            let within = alarms.filter { range.contains($0.confidence) }
            print(
                "| \(range.lowerBound) to \(range.upperBound) | \(within.count) | \(within.count(where: \.isRight)) |")
        }
        print()
    }
}

extension NABScorer.Outcome {
    /// Three cells of a Markdown table. Without windows there is no score.
    var cells: String { "\(score.isFinite ? String(format: "%.1f", score) : "") | \(windowsFound) | \(falseAlarms)" }
}
