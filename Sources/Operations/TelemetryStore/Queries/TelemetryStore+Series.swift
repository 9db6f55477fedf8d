package import ApusObservability
import ApusPrimitives
package import ApusPromQL

extension TelemetryStore: SeriesSource {
    static let histogramSuffixes = ["_bucket", "_count", "_sum"]

    /// The series as Prometheus would have them. Times are Unix milliseconds.
    ///
    /// - Throws: `QueryError.Code.limit` for more samples than a query may hold.
    package func series(matching matchers: [LabelMatcher], from: Int64, to: Int64) throws -> [Series] {
        var (found, indices, left) = ([Series](), [Labels: Int](), QueryLimits().maxSamples)
        for (stream, wanted) in select(matchers, from: from, to: to) {
            let rows = stream.rows(from: from, to: to)
            left -= rows.count * wanted.count
            guard left >= 0 else { throw QueryError(.limit, "the query would read too many samples") }
            for (labels, columns) in wanted where !rows.isEmpty {
                let samples = rows.map { row in
                    Sample(time: row.time, value: row.values.map { $0.sum(of: columns) } ?? Sample.staleValue)
                }
                if let index = indices.updateValue(found.count, forKey: labels) {
                    indices[labels] = index
                    found[index].samples = Self.merged(found[index].samples, samples)
                } else {
                    found.append(Series(labels: labels, samples: samples))
                }
            }
        }
        return found
    }

    /// Returns the sorted labels of the series that overlap `from` to `to`, in Unix milliseconds.
    package func labels(matching matchers: [LabelMatcher], from: Int64, to: Int64) -> [Labels] {
        Set(select(matchers, from: from, to: to).flatMap { $0.series.map(\.labels) }).sorted()
    }

    /// Recorded traces behind the series that match, largest value first: the latest of each bucket.
    package func exemplars(matching matchers: [LabelMatcher], last window: Duration) -> [MetricRecord.Exemplar] {
        exemplars(of: select(matchers, from: .min, to: .max).map(\.stream), last: window)
    }

    func exemplars(of streams: [SampleStream], last window: Duration) -> [MetricRecord.Exemplar] {
        let from = nowUnixNanoseconds - milliseconds(window) * 1_000_000
        let recent = streams.flatMap(\.exemplars).filter { $0.unixNanoseconds >= from }
        return Array(recent.sorted { $0.value > $1.value }.prefix(Self.maximumResults))
    }

    /// Returns the window in milliseconds, clamped to the retention.
    func milliseconds(_ window: Duration) -> Int64 {
        Int64(min(max(window, .zero), settings.retention) / .milliseconds(1))
    }

    func select(
        _ matchers: [LabelMatcher], from: Int64, to: Int64
    ) -> [(stream: SampleStream, series: [(labels: Labels, columns: Range<Int>)])] {
        let names = matchers.metricName.map { name in
            [name] + Self.histogramSuffixes.filter(name.hasSuffix).map { String(name.dropLast($0.count)) }
        }
        let onName = matchers.filter { $0.name == Labels.metricName }
        let onBound = matchers.filter { $0.name == "le" }
        let others = matchers.filter { $0.name != Labels.metricName && $0.name != "le" }
        var found: [SampleStream] = []
        var usedColumns: [String: Set<Int>] = [:]
        for stream in metrics.withLock({ $0.table.streams(named: names) }) {
            let key: StreamKey = stream.key
            guard stream.firstTime <= to, stream.lastTime >= from,
                others.allSatisfy({ $0.matches(key.labels, version: settings.promQLVersion) })
            else { continue }
            found.append(stream)
            if key.isExponential { usedColumns[key.labels.name, default: []].formUnion(stream.usedColumns) }
        }
        return found.compactMap { stream in
            let key: StreamKey = stream.key
            let all =
                key.isExponential
                ? ExponentialGrid.series(of: key, used: usedColumns[key.labels.name] ?? []) : key.series
            let wanted = all.filter { labels, _ in
                onName.matches(labels) && onBound.allSatisfy { $0.matches(labels, version: settings.promQLVersion) }
            }
            return wanted.isEmpty ? nil : (stream, wanted)
        }
    }

    /// A histogram with changed bounds has two streams for one series. The old stale marker must not hide new samples.
    private static func merged(_ older: [Sample], _ newer: [Sample]) -> [Sample] {
        let (first, last) = (newer[0].time, newer[newer.count - 1].time)
        return older.filter { $0.time < first } + newer + older.filter { $0.time > last && !$0.isStale }
    }
}

extension [Double] {
    func sum(of columns: Range<Int>) -> Double {
        self[columns].dropFirst().reduce(self[columns.lowerBound], +)
    }
}
