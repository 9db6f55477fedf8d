import ApusConsole
import Foundation

/// An SVG file with a panel for each series: its values, the expected band and the alarms.
///
/// Each column of pixels keeps only its extremes, so the size does not grow with the samples and no spike is lost.
struct AnomalyPlot {
    private typealias Point = SeriesAnalysis.Point

    static let maxPanels: Int = 24
    private static let width: Int = 1040
    private static let left: Int = 90
    private static let plotWidth: Int = 870
    private static let plotHeight: Int = 150
    private static let panelHeight: Int = 215
    private static let legendHeight: Int = 36
    private static let maxTitleLength: Int = 80
    /// A line is interrupted where a step is this many times the median step.
    private static let gapFactor: Double = 3

    private let shown: [SeriesAnalysis]
    private let omitted: Int
    private let span: ClosedRange<Double>

    init(_ analyses: [SeriesAnalysis]) {
        shown = analyses.drawn(limit: Self.maxPanels)
        omitted = analyses.count - shown.count
        span = shown.span
    }

    var svg: String {
        let height: Int = Self.legendHeight + shown.count * Self.panelHeight
        let panels: [HTML] = shown.enumerated().map { panel($1, top: Self.legendHeight + $0 * Self.panelHeight + 28) }
        let more: HTML = "<text x='870' y='4' text-anchor='end'>Series not drawn: \(omitted)</text>"
        let markup: HTML = """
            <svg xmlns='http://www.w3.org/2000/svg' width='\(Self.width)' height='\(height)' \
            viewBox='0 0 \(Self.width) \(height)' role='img' font-family='sans-serif' font-size='12' fill='#555'>
            <title>Anomalies</title>
            <style>.grid{stroke:#e4e4e4}.band{fill:#cfe3f7}.anomaly{fill:#f5a623;fill-opacity:.25}\
            .alarm{fill:#d62728;stroke:#fff}.name{font-size:14px;font-weight:bold;fill:#222}\
            .value{fill:none;stroke:#1f5fa8;stroke-width:1.3;stroke-linejoin:round;stroke-linecap:round}</style>
            <rect width='100%' height='100%' fill='#fff'/>
            <g transform='translate(\(Self.left) 20)'><path class='value' d='M0 0h20'/><text x='26' y='4'>value</text>
            <path class='band' d='M80 -6h20v12h-20z'/><text x='106' y='4'>expected band</text>
            <circle class='alarm' cx='222' r='4.5'/><text x='232' y='4'>alarm</text>
            <path class='anomaly' d='M290 -6h20v12h-20z'/><text x='316' y='4'>lasting anomaly</text>\
            \(if: omitted > 0, more)</g>
            \(panels)</svg>

            """
        return markup.text
    }

    private func panel(_ analysis: SeriesAnalysis, top: Int) -> HTML {
        let axis: ValueAxis = axis(for: analysis.points)
        func y(_ value: Double) -> String { Self.text((1 - axis.position(value)) * Double(Self.plotHeight)) }
        let runs: [[ArraySlice<Point>]] = runs(of: analysis)
        let grid: [HTML] = axis.ticks.map { value in
            """
            <path class='grid' d='M0 \(y(value))h\(Self.plotWidth)'/>\
            <text x='-8' y='\(y(value))' dy='4' text-anchor='end'>\(axis.label(value))</text>
            """
        }
        let times: [HTML] = timeTicks(analysis.series).map { seconds, label in
            """
            <path class='grid' d='M\(x(seconds)) 0v\(Self.plotHeight + 4)'/>\
            <text x='\(x(seconds))' y='\(Self.plotHeight + 18)' text-anchor='middle'>\(label)</text>
            """
        }
        let alarms: [HTML] = runs.joined().compactMap { $0.first { $0.alarm != nil } }.map { point in
            let reason = "\(analysis.series.timing.text(point.sample)): \(point.alarm ?? "")"
            return """
                <circle class='alarm' cx='\(x(point.sample.seconds))' cy='\(y(point.sample.value))' r='4.5'>\
                <title>\(reason)</title></circle>
                """
        }
        let title: String = analysis.title.withoutControls
        let name: String = title.count > Self.maxTitleLength ? "\(title.prefix(Self.maxTitleLength))…" : title
        let count: String = analysis.isAnalyzed ? "alarms: \(analysis.alarms)" : "too short to be analyzed"
        let band: String = runs.map { self.band($0, y: y) }.joined()
        let line: String = runs.map { self.line($0, y: y) }.joined()
        return """
            <g transform='translate(\(Self.left) \(top))'><text class='name' y='-10'>\(name)</text>\
            <text x='\(Self.plotWidth)' y='-10' text-anchor='end'>\(count)</text>
            <path class='band' d='\(band)'/>\(grid)\(times)
            <path class='anomaly' d='\(shading(Array(runs.joined())))'/>
            <path class='value' d='\(line)'/>
            \(alarms)</g>

            """
    }

    /// Includes the band as far as that leaves the values a third of the height.
    private func axis(for points: [Point]) -> ValueAxis {
        let values: [Double] = points.map(\.sample.value)
        let inner = ValueAxis(low: values.min() ?? 0, high: values.max() ?? 0)
        let extent: Double = inner.high - inner.low
        let bands: [ClosedRange<Double>] = points.compactMap(\.band)
        let low: Double = max(bands.map(\.lowerBound).min() ?? inner.low, inner.low - extent)
        let high: Double = min(bands.map(\.upperBound).max() ?? inner.high, inner.high + extent)
        return ValueAxis(low: min(low, inner.low) - extent / 20, high: max(high, inner.high) + extent / 20)
    }

    /// Returns the columns that have values, split where the series has a gap.
    private func runs(of analysis: SeriesAnalysis) -> [[ArraySlice<Point>]] {
        let times: [Double] = analysis.points.map(\.sample.seconds)
        let steps: [Double] = zip(times.dropFirst(), times).map { $0 - $1 }.filter { $0 > 0 }.sorted()
        let pixel: Double = (span.upperBound - span.lowerBound) / Double(Self.plotWidth)
        let gap: Double = max(steps.isEmpty ? 0 : steps[steps.count / 2] * Self.gapFactor, pixel)
        var runs: [[ArraySlice<Point>]] = []
        var previous: Double = -.infinity
        for column in analysis.columns(Self.plotWidth, over: span) where !column.isEmpty {
            if times[column.startIndex] - previous > gap { runs.append([]) }
            runs[runs.count - 1].append(column)
            previous = times[column.endIndex - 1]
        }
        return runs
    }

    private func line(_ run: [ArraySlice<Point>], y: (Double) -> String) -> String {
        let corners: [String] = run.flatMap { column -> [String] in
            let byValue: [Int] = column.indices.sorted { column[$0].sample.value < column[$1].sample.value }
            let extremes: [Int] = Set([byValue[0], byValue[byValue.count - 1]]).sorted()
            return extremes.map { "\(x(column[$0].sample.seconds)) \(y(column[$0].sample.value))" }
        }
        // A line without length shows as a dot.
        return "M" + corners.joined(separator: " ") + "h0"
    }

    private func band(_ run: [ArraySlice<Point>], y: (Double) -> String) -> String {
        var upper: [String] = []
        var lower: [String] = []
        for column in run {
            let bands: [ClosedRange<Double>] = column.compactMap(\.band)
            guard let low = bands.map(\.lowerBound).min(), let high = bands.map(\.upperBound).max() else { continue }
            let x: String = x(column[column.startIndex].sample.seconds)
            upper.append("\(x) \(y(high))")
            lower.append("\(x) \(y(low))")
        }
        return upper.isEmpty ? "" : "M" + (upper + lower.reversed()).joined(separator: " ") + "z"
    }

    private func shading(_ columns: [ArraySlice<Point>]) -> String {
        columns.split { !$0.contains(where: \.isAnomalous) }.map { stretch -> String in
            let times: [Double] = stretch.joined().filter(\.isAnomalous).map(\.sample.seconds)
            let (start, end) = (position(times[0]), position(times[times.count - 1]))
            let width: String = Self.text(end - start + 2)
            return "M\(Self.text(start - 1)) 0h\(width)v\(Self.plotHeight)h-\(width)z"
        }.joined()
    }

    /// Returns up to seven round times with their labels.
    private func timeTicks(_ series: RecordedSeries) -> [(seconds: Double, label: String)] {
        let least: Double = (span.upperBound - span.lowerBound) / 6
        var step: Double = ValueAxis.roundStep(atLeast: max(least, 1))
        if series.timing != .rows {
            let steps: [Double] = [
                1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10_800, 21_600, 43_200,
            ]
            step = steps.first { $0 >= least } ?? 86_400 * ValueAxis.roundStep(atLeast: max(least / 86_400, 1))
        }
        let offset: Double = series.samples[0].offset
        let first: Double = ((span.lowerBound + offset) / step).rounded(.up) * step - offset
        return stride(from: first, through: span.upperBound, by: step).map { seconds in
            var sample: RecordedSeries.Sample = series.samples.last { $0.seconds <= seconds } ?? series.samples[0]
            sample.seconds = seconds
            let text: String = series.timing.text(sample)
            guard case .dates = series.timing else { return (seconds, text) }
            // The date, and the minutes and seconds only where the ticks differ in them.
            return (seconds, String(text.prefix(step >= 86_400 ? 10 : step >= 60 ? 16 : 19)))
        }
    }

    private func position(_ seconds: Double) -> Double {
        (seconds - span.lowerBound) / (span.upperBound - span.lowerBound) * Double(Self.plotWidth)
    }

    private func x(_ seconds: Double) -> String { Self.text(position(seconds)) }

    private static func text(_ coordinate: Double) -> String { String((coordinate * 10).rounded() / 10) }
}
