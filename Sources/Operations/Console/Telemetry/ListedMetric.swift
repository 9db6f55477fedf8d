import ApusPromQL
import ApusTelemetryStore

struct ListedMetric {
    static let types: [String] = ["counter", "gauge", "histogram", "summary", "unknown"]
    /// OpenTelemetry SDKs export once a minute by default, and a rate needs several samples.
    private static let minWindowMilliseconds: Int64 = 300_000

    let name: String
    let type: String
    let help: String
    /// The number of series by their name, which has a suffix in a histogram or a summary.
    var series: [String: Int] = [:]

    /// Returns the metrics that have samples in `period`, by name.
    static func all(in period: Period, of telemetry: TelemetryStore) -> [ListedMetric] {
        let counts: [String: Int] = telemetry.seriesCounts(
            from: period.milliseconds.lowerBound, to: period.milliseconds.upperBound)
        let metadata: [String: MetricMetadata] = Dictionary(telemetry.metadata.map { ($0.name, $0) }) { first, _ in
            first
        }
        // Metadata is lost in a restart, and recording rules have none: the naming conventions then give the type.
        func type(of name: String) -> String {
            if let known = metadata[name]?.type, known != "unknown" { return known }
            guard counts[name + "_count"] != nil else { return name.hasSuffix("_total") ? "counter" : "unknown" }
            return counts[name + "_bucket"] != nil ? "histogram" : counts[name + "_sum"] != nil ? "summary" : "unknown"
        }
        var metrics: [String: ListedMetric] = [:]
        for (series, count) in counts {
            let stem: String = series.replacing(/_(bucket|count|sum|total)$/, with: "")
            let isPart: Bool = !series.hasSuffix("_total") && ["histogram", "summary"].contains(type(of: stem))
            let name: String = isPart ? stem : series
            // OpenMetrics names a counter's family without `_total`.
            let help: String? = (metadata[name] ?? (name.hasSuffix("_total") ? metadata[stem] : nil))?.help
            metrics[name, default: ListedMetric(name: name, type: type(of: name), help: help ?? "")].series[series] =
                count
        }
        return metrics.values.sorted { $0.name < $1.name }
    }

    func labelNames(in period: Period, of telemetry: TelemetryStore) -> [String] {
        let counted: String = series[name + "_count"] == nil ? series.keys.min() ?? name : name + "_count"
        let matchers: [LabelMatcher] = [LabelMatcher(Labels.metricName, equals: counted)]
        let all: [Labels] = telemetry.labels(
            matching: matchers, from: period.milliseconds.lowerBound, to: period.milliseconds.upperBound)
        return Set(all.flatMap { $0.pairs.map(\.name) }).subtracting([Labels.metricName, "le"]).sorted()
    }

    /// Returns its queries, the default first.
    func views(by label: String, in period: Period) -> [(name: String, query: String)] {
        let window: String = PrometheusDuration.text(
            milliseconds: max(Self.minWindowMilliseconds, period.stepMilliseconds / 1_000 * 2_000))
        let group: String = label.asLabelName
        func selector(_ suffix: String = "") -> String { Labels(name: name + suffix).description }
        func rate(_ suffix: String = "", by labels: String) -> String {
            "sum by (\(labels)) (rate(\(selector(suffix))[\(window)]))"
        }
        func quantile(_ value: String) -> String {
            "histogram_quantile(\(value), \(rate("_bucket", by: "le, \(group)")))"
        }
        let totals: [(name: String, query: String)] = [
            ("mean", "\(rate("_sum", by: group)) / \(rate("_count", by: group))"), ("rate", rate("_count", by: group)),
        ]
        switch type {
        case "counter": return [("rate", rate(by: group)), ("raw", selector())]
        case "histogram":
            return [("p99", quantile("0.99")), ("p90", quantile("0.9")), ("p50", quantile("0.5"))] + totals
        case "summary": return series[name] == nil ? totals : [("raw", selector())] + totals
        default:
            return [("raw", selector())] + ["sum", "avg", "max"].map { ($0, "\($0) by (\(group)) (\(selector()))") }
        }
    }
}
