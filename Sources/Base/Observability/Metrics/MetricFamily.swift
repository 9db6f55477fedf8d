/// All series of one metric name.
struct MetricFamily {
    let kind: MetricKind
    let bounds: [Double]
    let maxSeries: Int
    private var series: [MetricLabels: MetricSeries] = [:]

    init(kind: MetricKind, bounds: [Double], maxSeries: Int) {
        self.kind = kind
        self.bounds = bounds
        self.maxSeries = maxSeries
    }

    mutating func series(_ labels: MetricLabels) -> MetricSeries {
        if let known = series[labels] { return known }
        if series.count >= maxSeries, let shared = series[.overflow] { return shared }
        let kept = series.count >= maxSeries ? MetricLabels.overflow : labels
        let new = MetricSeries(kind: kind, labels: kept, bounds: bounds)
        series[kept] = new
        return new
    }

    mutating func remove(_ gone: MetricSeries) -> Bool {
        guard series[gone.labels] === gone else { return false }
        series[gone.labels] = nil
        return true
    }

    func write(name: String, help: String?, isOpenMetrics: Bool, to text: inout String) {
        if series.isEmpty { return }
        text += MetricName.header(name, kind, help: help, isOpenMetrics: isOpenMetrics)
        for one in sorted {
            switch one.value {
            case .number(let value):
                text += "\(name)\(one.labels.braced()) \(MetricName.number(value))\n"
            case .histogram(let buckets, let sum):
                write(name, one.labels, buckets, sum, isOpenMetrics ? one.exemplars : [:], to: &text)
            }
        }
    }

    func records(name: String, help: String?, of origin: TelemetryOrigin, at now: Int64) -> [MetricRecord] {
        sorted.map { one in
            let value: MetricRecord.Value =
                switch one.value {
                case .number(let number): kind == .counter ? .counter(number) : .gauge(number)
                case .histogram(let buckets, let sum): .histogram(bounds: bounds, counts: buckets, sum: sum)
                }
            return MetricRecord(
                origin: origin, name: name, help: help ?? "", labels: one.labels.pairs, value: value,
                startUnixNanoseconds: one.startUnixNanoseconds, unixNanoseconds: now,
                exemplars: one.exemplars.sorted { $0.key < $1.key }.map(\.value))
        }
    }

    private var sorted: [MetricSeries] { series.values.sorted { $0.labels.text < $1.labels.text } }

    private func write(
        _ name: String, _ labels: MetricLabels, _ buckets: [UInt64], _ sum: Double,
        _ exemplars: [Int: MetricRecord.Exemplar], to text: inout String
    ) {
        var count: UInt64 = 0
        for (index, inBucket) in buckets.enumerated() {
            count += inBucket
            let bound = index < bounds.count ? MetricName.number(bounds[index]) : "+Inf"
            text += "\(name)_bucket\(labels.braced(adding: "le=\"\(bound)\"")) \(count)"
            if let one = exemplars[index] {
                let seconds = Double(one.unixNanoseconds / 1_000_000) / 1000
                text += " # {trace_id=\"\(one.traceID)\"} \(MetricName.number(one.value)) \(seconds)"
            }
            text += "\n"
        }
        text += "\(name)_sum\(labels.braced()) \(MetricName.number(sum))\n"
        text += "\(name)_count\(labels.braced()) \(count)\n"
    }
}

/// A set of labels, sorted by name, and their text in the exposition format.
package struct MetricLabels: Hashable {
    let text: String
    package let pairs: [MetricRecord.Label]

    static let overflow = MetricLabels([("overflow", "true")], isHistogram: false)

    /// If two dimensions have the same name after sanitizing, the first wins.
    package init(_ dimensions: [(String, String)], isHistogram: Bool) {
        var pairs: [MetricRecord.Label] = []
        for (label, value) in dimensions {
            let name = MetricName.label(label, isHistogram: isHistogram)
            if !pairs.contains(where: { $0.name == name }) { pairs.append(.init(name, MetricName.value(value))) }
        }
        pairs.sort { $0.name < $1.name }
        self.pairs = pairs
        text = pairs.map { "\($0.name)=\"\(MetricName.escapedValue($0.value))\"" }.joined(separator: ",")
    }

    package static func == (left: MetricLabels, right: MetricLabels) -> Bool { left.text == right.text }
    package func hash(into hasher: inout Hasher) { hasher.combine(text) }

    func braced(adding last: String = "") -> String {
        let all = text.isEmpty || last.isEmpty ? text + last : "\(text),\(last)"
        return all.isEmpty ? "" : "{\(all)}"
    }
}
