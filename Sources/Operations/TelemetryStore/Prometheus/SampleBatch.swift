package import ApusPromQL

/// The samples, exemplars and metadata of one scrape or remote write request. Times are Unix milliseconds.
package struct SampleBatch: Sendable {
    private(set) var rows: [(series: SeriesReference, row: SampleRow)] = []
    package var exemplars: [SeriesExemplar] = []
    package var metadata: [MetricMetadata] = []
    /// The samples that were left out for their labels, or because they are native histograms.
    package var malformed: Int = 0

    package init() {}

    package var count: Int { rows.count + exemplars.count + metadata.count + malformed }

    /// Adds a sample. A stale marker ends the series, or all series of a histogram.
    package mutating func append(_ sample: Sample, to series: SeriesReference) {
        rows.append((series, SampleRow(time: sample.time, values: sample.isStale ? nil : [sample.value])))
    }

    /// Adds the cumulative counts and the sum of a histogram.
    package mutating func append(buckets: [Double], sum: Double, at time: Int64, to series: SeriesReference) {
        let counts: [Double] = zip(buckets, [0] + buckets).map { $0 - $1 }
        rows.append((series, SampleRow(time: time, values: counts + [sum])))
    }
}

/// An observation behind a series, usually with the ID of its trace as a label.
package struct SeriesExemplar: Sendable {
    package var series: Labels
    package var labels: Labels
    package var sample: Sample

    package init(series: Labels, labels: Labels, sample: Sample) {
        self.series = series
        self.labels = labels
        self.sample = sample
    }
}

package struct MetricMetadata: Equatable, Sendable {
    package var name: String
    package var type: String = "unknown"
    package var help: String = ""
    package var unit: String = ""

    package init(name: String) { self.name = name }
}
