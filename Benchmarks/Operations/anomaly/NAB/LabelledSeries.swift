import ApusPrimitives

/// A time series with the windows in which an alarm is correct.
public struct LabelledSeries: Sendable {
    /// The group, a slash, and the name within the group.
    public var name: String
    /// The times, in seconds since 1970.
    public var seconds: [Int64]
    /// The values; NaN where one is missing.
    public var values: [Double]
    /// Disjoint ranges of rows, in order.
    public var windows: [ClosedRange<Int>]

    public var group: String { String(name.prefix { $0 != "/" }) }

    /// Parses a UTC time that begins with `2026-03-01 14:05:00` or `2026-03-01T14:05:00`.
    static func seconds(_ time: Substring) -> Int64? {
        let parts = time.prefix(19).split { "- :T".contains($0) }.compactMap { Int64($0) }
        guard parts.count == 6 else { return nil }
        let days = CivilDate(year: parts[0], month: parts[1], day: parts[2]).daysSince1970
        return days * 86_400 + parts[3] * 3600 + parts[4] * 60 + parts[5]
    }
}

extension LabelledSeries {
    /// Makes windows from a label for each row, by NAB's rule: the anomalies share a tenth of the series, and each
    /// window is centered on the start of its anomaly. A window also covers all of its anomaly, and overlaps are merged.
    public init(name: String, seconds: [Int64], values: [Double], labels: [Bool]) {
        self.init(name: name, seconds: seconds, values: values, windows: [])
        let starts = labels.indices.filter { labels[$0] && ($0 == 0 || !labels[$0 - 1]) }
        let reach = max(1, labels.count / 20 / max(starts.count, 1))
        for start in starts {
            let end = labels[start...].firstIndex(of: false) ?? labels.count
            var first = max(0, start - reach)
            if let previous = windows.last, previous.upperBound >= first { first = windows.removeLast().lowerBound }
            windows.append(first...min(max(end - 1, start + reach), labels.count - 1))
        }
    }
}
