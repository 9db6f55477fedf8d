import Foundation

/// A small bar chart of a series in block characters, with `^` below each alarm.
enum TerminalChart {
    static let maxCharts: Int = 8
    private static let height: Int = 4
    private static let widths: ClosedRange<Int> = 50...120
    private static let blocks: [Character] = Array(" ▁▂▃▄▅▆▇█")

    /// The width of the terminal on standard output, or nil if there is none.
    static var terminalWidth: Int? {
        guard isatty(STDOUT_FILENO) == 1, ProcessInfo.processInfo.environment["TERM"] != "dumb" else { return nil }
        var size = winsize()
        return ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0 && size.ws_col > 0 ? Int(size.ws_col) : 80
    }

    /// Returns the charts, each followed by an empty line.
    static func lines(_ analyses: [SeriesAnalysis], width: Int) -> [String] {
        let shown: [SeriesAnalysis] = analyses.drawn(limit: maxCharts)
        let width: Int = min(max(width - 1, widths.lowerBound), widths.upperBound)
        let omitted: Int = analyses.count - shown.count
        return shown.flatMap { chart($0, width: width) + [""] }
            + (omitted > 0 ? ["Series not drawn: \(omitted)", ""] : [])
    }

    private static func chart(_ analysis: SeriesAnalysis, width: Int) -> [String] {
        let values: [Double] = analysis.points.map(\.sample.value).sorted()
        let median: Double = values[values.count / 2]
        let axis = ValueAxis(low: values[0], high: values[values.count - 1])
        let (top, bottom) = (axis.label(axis.high), axis.label(axis.low))
        let margin: Int = max(top.count, bottom.count)
        let columns = analysis.columns(min(width - margin - 2, values.count), over: [analysis].span)
        // A column shows its most unusual value, so that neither a spike nor a dip is averaged away.
        let levels: [Int] = columns.map { column in
            let extreme: Double? = column.map(\.sample.value).max { abs($0 - median) < abs($1 - median) }
            return extreme.map { 1 + Int((axis.position($0) * Double(8 * height - 1)).rounded()) } ?? 0
        }
        func spaces(_ count: Int) -> String { String(repeating: " ", count: max(count, 0)) }
        var lines: [String] = [String(analysis.title.withoutControls.prefix(width))]
        for row in (0..<height).reversed() {
            let label: String = row == height - 1 ? top : row == 0 ? bottom : ""
            let bars = String(levels.map { blocks[min(max($0 - 8 * row, 0), 8)] })
            lines.append("\(spaces(margin - label.count))\(label) │\(bars)")
        }
        let marks = String(columns.map { column -> Character in column.contains { $0.alarm != nil } ? "^" : "─" })
        let first: String = analysis.series.timing.text(analysis.points[0].sample)
        let last: String = analysis.series.timing.text(analysis.points[values.count - 1].sample)
        lines.append("\(spaces(margin)) └\(marks)")
        lines.append(spaces(margin + 2) + first + spaces(max(columns.count - first.count - last.count, 2)) + last)
        return lines.map { String($0.reversed().drop { $0 == " " }.reversed()) }
    }
}
