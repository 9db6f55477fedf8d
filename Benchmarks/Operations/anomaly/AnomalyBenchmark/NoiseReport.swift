import ApusAnomaly
import ApusPrimitives
import Foundation
import NAB

/// Measures the rate of false alarms on stationary noise.
enum NoiseReport {
    private static let longFiles = 20
    private static let longRows = 10_000
    private static let shortFiles = 10_000
    private static let shortRows = 60

    static func printTables() {
        print("## Noise\n")
        print(
            "| distribution | alarms per 10,000 samples: \(longFiles) new detectors | one detector "
                + "| files of \(shortRows) rows with an alarm | spikes found |\n| --- | ---: | ---: | ---: | ---: |")
        var noise = Noise(seed: 2)
        for distribution in Noise.Distribution.allCases {
            let fresh = (0..<longFiles).flatMap { _ in alarms(on: noise.samples(longRows, of: distribution)) }
            let steady = alarms(on: noise.samples(longFiles * longRows, of: distribution))
            var (alarmed, found) = (0, 0)
            for file in 0..<shortFiles {
                var values = noise.samples(shortRows, of: distribution)
                if !alarms(on: values).isEmpty { alarmed += 1 }
                let row = shortRows - 1 - file % (shortRows - AnomalySettings().warmUpSamples)
                values[row] = distribution.spike
                if alarms(on: values).contains(row) { found += 1 }
            }
            let rates = [fresh, steady].map { String(format: "%.2f", Double($0.count) / Double(longFiles)) }
            let shares = [alarmed, found].map { String(format: "%.2f %%", 100 * Double($0) / Double(shortFiles)) }
            print("| \(([distribution.rawValue] + rates + shares).joined(separator: " | ")) |")
        }
    }

    /// Returns the rows with an alarm, at one sample per minute.
    private static func alarms(on values: [Double]) -> [Int] {
        var detector = AnomalyDetector()
        return values.indices.filter { detector.observe(values[$0], at: .zero + .seconds(60 * $0)).isAlarm }
    }
}
