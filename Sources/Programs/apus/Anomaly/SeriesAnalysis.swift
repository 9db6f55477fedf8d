import ApusAnomaly
import ApusPrimitives
import Foundation

struct SeriesAnalysis {
    /// A sample that has a value, for charts.
    struct Point {
        let sample: RecordedSeries.Sample
        /// The expected band, or nil during the warm-up.
        let band: ClosedRange<Double>?
        let isAnomalous: Bool
        /// The reason, if the sample raised an alarm.
        let alarm: String?
    }

    let series: RecordedSeries
    private let warmUp: Int
    private(set) var points: [Point] = []
    /// The events, or a row of CSV for each sample.
    private(set) var lines: [String] = []
    private(set) var alarms: Int = 0
    private var anomalies: Int = 0

    /// - Parameter label: the text for each line that names the series: it precedes a row, and follows an event's time.
    init(_ series: RecordedSeries, settings: AnomalySettings, label: String, listsEverySample: Bool) {
        self.series = series
        warmUp = settings.warmUpSamples
        var detector = AnomalyDetector(settings)
        for sample in series.samples {
            // Daily patterns follow the wall clock.
            let time = MonotonicTime(nanoseconds: Int64((sample.seconds + sample.offset) * 1e9))
            let verdict: AnomalyVerdict = detector.observe(sample.value, at: time)
            let isLearning: Bool = detector.samples <= warmUp
            var when: String { series.timing.text(sample) }
            if listsEverySample {
                let expected: String = isLearning ? "" : "\(verdict.expected)"
                let measures = String(format: "%.3f,%.3f", verdict.score, verdict.confidence)
                lines.append("\(label)\(when),\(sample.value),\(expected),\(verdict.status),\(measures)")
            }
            guard verdict.status != .missing else { continue }
            let wasAnomalous: Bool = points.last?.isAnomalous ?? false
            var explanation: String { String(format: "confidence %.2f  ", verdict.confidence) + verdict.reason }
            var events: [String] = []
            if verdict.isAlarm {
                alarms += 1
                events.append("alarm   \(explanation)")
            }
            if verdict.isAnomalous, !wasAnomalous {
                anomalies += 1
                events.append("begins  \(explanation)")
            }
            if wasAnomalous, !verdict.isAnomalous { events.append("ends") }
            if !listsEverySample { lines += events.map { "\(when)  \(label)\($0)" } }
            points.append(
                Point(
                    sample: sample, band: isLearning ? nil : verdict.usual, isAnomalous: verdict.isAnomalous,
                    alarm: verdict.isAlarm ? verdict.reason : nil))
        }
    }

    var isAnalyzed: Bool { points.count > warmUp }

    var summary: String {
        let counts = "samples: \(points.count), missing: \(series.samples.count - points.count)"
        guard isAnalyzed else { return "\(counts), not analyzed: the warm-up takes \(warmUp) samples" }
        return "\(counts), alarms: \(alarms), anomalies that lasted: \(anomalies)"
    }

    var title: String { series.name + (series.unit.isEmpty ? "" : " (\(series.unit))") }

    /// Returns the points in each of `count` columns of equal duration.
    func columns(_ count: Int, over span: ClosedRange<Double>) -> [ArraySlice<Point>] {
        var rest: ArraySlice<Point> = points[...]
        return (1...count).map { column in
            let end: Double = span.lowerBound + (span.upperBound - span.lowerBound) * Double(column) / Double(count)
            let slice: ArraySlice<Point> = column == count ? rest : rest.prefix { $0.sample.seconds < end }
            rest = rest.dropFirst(slice.count)
            return slice
        }
    }
}

extension [SeriesAnalysis] {
    /// Returns at most `limit` series that have values, in their order. Those with alarms are preferred.
    func drawn(limit: Int) -> [SeriesAnalysis] {
        let filled: [Int] = indices.filter { !self[$0].points.isEmpty }
        let ranked: [Int] = filled.filter { self[$0].alarms > 0 } + filled.filter { self[$0].alarms == 0 }
        return ranked.prefix(limit).sorted().map { self[$0] }
    }

    var span: ClosedRange<Double> {
        let first: Double = compactMap { $0.points.first?.sample.seconds }.min() ?? 0
        let last: Double = compactMap { $0.points.last?.sample.seconds }.max() ?? 0
        return first...(last > first ? last : first + 1)
    }
}

extension String {
    /// The text without the control characters that a terminal would obey and that XML forbids.
    var withoutControls: String {
        let scalars: [Unicode.Scalar] = unicodeScalars.map {
            $0.value < 0x20 || (0x7F...0x9F).contains($0.value) || (0xFFFE...0xFFFF).contains($0.value) ? " " : $0
        }
        return String(UnicodeScalarView(scalars))
    }
}
