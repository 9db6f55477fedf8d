import ApusPromQL
import ApusTelemetryStore

/// Turns the pages of one target into series as Prometheus does, and ends those that a page no longer has. Times are Unix
/// milliseconds.
struct ScrapeState: Sendable {
    private struct Histogram {
        let labels: Labels
        var lines: [(labels: Labels, value: Double)] = []
    }

    private static let histogramSuffixes: [String] = ["_bucket", "_sum", "_count"]

    private let target: ScrapeTarget
    private let version: PromQLVersion
    /// The series of the last page, and those among them that get a stale marker when they vanish.
    private var known: Set<SeriesReference> = []
    private var tracked: [SeriesReference] = []

    init(target: ScrapeTarget, version: PromQLVersion) {
        self.target = target
        self.version = version
    }

    /// Returns the samples of a page, the stale markers and the `scrape_` series; the caller writes `up`.
    mutating func batch(_ page: PrometheusText, at now: Int64, took duration: Duration) -> SampleBatch {
        var (batch, current, nowTracked, added) = (SampleBatch(), Set<SeriesReference>(), [SeriesReference](), 0)
        func see(_ series: SeriesReference, lines: Int = 1, isTracked: Bool = true) -> SeriesReference {
            let earlier: SeriesReference? = known.firstIndex(of: series).map { known[$0] }
            let (isFirst, member) = current.insert(earlier ?? series)
            if isFirst, earlier == nil { added += lines }
            if isFirst, isTracked { nowTracked.append(member) }
            return member
        }
        var (histograms, places) = ([Histogram](), [Labels: Int]())
        let up: Labels = own("up")
        for line in page.lines {
            let (labels, family) = identify(line, in: page)
            if let exemplar = line.exemplar {
                let sample = Sample(time: exemplar.time ?? now, value: exemplar.value)
                batch.exemplars.append(SeriesExemplar(series: labels, labels: Labels(exemplar.labels), sample: sample))
            }
            if labels == up {
                batch.malformed += 1
            } else if target.honorsTimestamps, let time = line.time {
                // Such a series gets no stale marker, which could be newer than its next sample.
                let isOwn: Bool = labels["job"] == target.job && labels["instance"] == target.instance
                let series = SeriesReference(labels, endsWithProcess: !isOwn)
                batch.append(Sample(time: time, value: line.value), to: see(series, isTracked: false))
            } else if let family {
                if places[family] == nil {
                    places[family] = histograms.count
                    histograms.append(Histogram(labels: family))
                }
                histograms[places[family] ?? 0].lines.append((labels, line.value))
            } else {
                batch.append(Sample(time: now, value: line.value), to: see(SeriesReference(labels)))
            }
        }
        for histogram in histograms {
            if let (series, buckets, sum) = Self.folded(histogram) {
                batch.append(buckets: buckets, sum: sum, at: now, to: see(series, lines: histogram.lines.count))
                continue
            }
            for line in histogram.lines {
                batch.append(Sample(time: now, value: line.value), to: see(SeriesReference(line.labels)))
            }
        }
        for series in tracked where !current.contains(series) {
            batch.append(Sample(time: now, value: Sample.staleValue), to: series)
        }
        known = current
        tracked = nowTracked
        let report: KeyValuePairs<String, Double> = [
            "scrape_duration_seconds": duration / .seconds(1), "scrape_samples_scraped": Double(page.lines.count),
            "scrape_samples_post_metric_relabeling": Double(page.lines.count), "scrape_series_added": Double(added),
        ]
        for (name, value) in report { batch.append(Sample(time: now, value: value), to: SeriesReference(own(name))) }
        batch.metadata = page.metadata.values.sorted { $0.name < $1.name }
        return batch
    }

    private func own(_ name: String) -> Labels { Labels(name: name, ["job": target.job, "instance": target.instance]) }

    /// Returns the labels of a line's series, and those of the histogram that it is a part of.
    private func identify(_ line: PrometheusText.Line, in page: PrometheusText) -> (series: Labels, histogram: Labels?)
    {
        var values: [String: String] = line.labels
        for (name, value) in [("job", target.job), ("instance", target.instance)] {
            guard !target.honorsLabels || values[name] == nil else { continue }
            guard let exposed = values.updateValue(value, forKey: name), !exposed.isEmpty else { continue }
            var free: String = "exported_" + name
            while values[free]?.isEmpty == false { free = "exported_" + free }
            values[free] = exposed
        }
        var labels = Labels(values)
        let name: String = labels.name
        let suffix: String? = Self.histogramSuffixes.first { name.hasSuffix($0) }
        let base: String? = suffix.map { String(name.dropLast($0.count)) }
        let isHistogram: Bool = base.map { page.metadata[$0]?.type == "histogram" } ?? false
        if version == .v3, isHistogram || page.metadata[name]?.type == "summary" {
            let bound: String = isHistogram ? "le" : "quantile"
            if let number = Double(labels[bound]) { labels[bound] = number.normalizedText }
        }
        guard isHistogram, let base, suffix == "_bucket" || labels["le"].isEmpty else { return (labels, nil) }
        var family: Labels = labels
        family[Labels.metricName] = base
        family["le"] = ""
        return (labels, family)
    }

    /// A complete histogram is stored as one series, which takes less memory and appears in the overview.
    private static func folded(_ histogram: Histogram) -> (series: SeriesReference, buckets: [Double], sum: Double)? {
        let (sumName, countName) = (histogram.labels.name + "_sum", histogram.labels.name + "_count")
        var (buckets, sums, counts) = ([(bound: Double, text: String, count: Double)](), [Double](), 0)
        for (labels, value) in histogram.lines {
            if labels.name == sumName {
                sums.append(value)
            } else if labels.name == countName {
                counts += 1
            } else if let bound = Double(labels["le"]), !bound.isNaN, value.isFinite {
                buckets.append((bound, labels["le"], value))
            } else {
                return nil
            }
        }
        buckets.sort { $0.bound < $1.bound }
        guard sums.count == 1, counts == 1,
            let series = SeriesReference(histogram: histogram.labels, bounds: buckets.map { ($0.bound, $0.text) })
        else { return nil }
        return (series, buckets.map(\.count), sums[0])
    }
}
