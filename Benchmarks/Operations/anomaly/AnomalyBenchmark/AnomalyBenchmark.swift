import ApusAnomaly
import Foundation
import NAB

/// Scores the detector on NAB, the cloud series, synthetic series and noise, and prints the tables of ../RESULTS.md.
@main
struct AnomalyBenchmark {
    private static let usage = "usage: anomaly-benchmark [NAB_DIRECTORY] [--cloud DIRECTORY]"
    private static let profiles = ["standard", "reward_low_FP_rate", "reward_low_FN_rate"]
    /// A detector by itself has less evidence than all four, so its alarm is tried with these multiples of it.
    private static let gains = [1, 1.5, 2, 3, 4, 6]
    /// The detector was developed on seed 1.
    private static let syntheticSeed: UInt64 = 2

    static func main() {
        var arguments = Array(CommandLine.arguments.dropFirst())
        var cloud: String?
        if let flag = arguments.dropLast().firstIndex(of: "--cloud") {
            cloud = arguments[flag + 1]
            arguments.removeSubrange(flag...flag + 1)
        }
        guard arguments.count <= 1, arguments.first?.hasPrefix("-") != true else { fail(usage) }
        do {
            let nab = try arguments.first.map { try NABCorpus(folder: URL(filePath: $0)) }
            let cloudSeries = try cloud.map { try CloudCorpus.series(in: URL(filePath: $0)) }
            if let nab { printProfiles(of: report("NAB", nab.series), costs: nab.profiles) }
            if let cloudSeries { report("Cloud Monitoring Dataset", cloudSeries) }
            var generator = SyntheticSeries(seed: syntheticSeed)
            report("Synthetic series", generator.all())
            NoiseReport.printTables()
        } catch {
            fail("\(error)")
        }
    }

    private static func fail(_ message: String) -> Never {
        FileHandle.standardError.write(Data("\(message)\n".utf8))
        exit(1)
    }

    @discardableResult
    private static func report(_ title: String, _ series: [LabelledSeries]) -> CorpusRun {
        let windows = series.reduce(0) { $0 + $1.windows.count }
        guard windows > 0 else { fail("\(title): no series has an anomaly") }
        let began = clock()
        let run = CorpusRun(series)
        let rows = series.reduce(0) { $0 + $1.values.count }
        let microseconds = Double(clock() - began) / Double(rows)
        print("## \(title)\n")
        print(
            "\(series.count) series, \(rows) rows, \(windows) windows; "
                + String(format: "%.1f µs of CPU per sample, ", microseconds)
                + "\(MemoryLayout<AnomalyDetector>.size) bytes per metric\n")
        run.printGroups()
        run.printThresholds()
        run.printConfidence()
        return run
    }

    private static func printProfiles(of run: CorpusRun, costs: [String: NABScorer.Costs]) {
        func printRows(_ name: String, _ outcome: (NABScorer.Costs) -> NABScorer.Outcome) {
            for profile in profiles {
                guard let costs = costs[profile] else { fail("there is no profile \(profile)") }
                print("| \(name) | \(profile) | \(outcome(costs).cells) |")
            }
        }
        print("| detector | profile | score | windows found | false alarms |\n| --- | --- | ---: | ---: | ---: |")
        let ensemble = run.scorer()
        printRows("ensemble", ensemble.best)
        printRows("ensemble at 0.5, `isAlarm`") { ensemble.outcome($0, threshold: 0.5) }
        for (member, detector) in AnomalyVerdict.Detector.allCases.enumerated() {
            let scorers = gains.map { gain in run.scorer { gain * $0[member] } }
            printRows(detector.rawValue) { costs in scorers.map { $0.best(costs) }.sorted { $0.score > $1.score }[0] }
        }
        printRows(
            "windowed Gaussian", NABScorer(run.series.map { (WindowedGaussian.scores(of: $0.values), $0.windows) }).best
        )
        print()
    }
}
