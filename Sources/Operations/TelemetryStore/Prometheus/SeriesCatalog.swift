import ApusObservability
import ApusPromQL

/// The latest metadata of each metric, and the latest exemplars of scrapes and remote write. As in Prometheus, senders
/// repeat both, so they are only kept in memory. Times are Unix milliseconds.
struct SeriesCatalog: Sendable {
    static let maxFamilies: Int = 20_000
    static let maxMetadataBytes: Int = 4096
    static let maxExemplars: Int = 20_000
    /// OpenMetrics allows the labels of an exemplar 128 characters.
    static let maxExemplarBytes: Int = 512

    private(set) var families: [String: (metadata: MetricMetadata, time: Int64)] = [:]
    /// A ring, which overwrites `oldest` when it is full.
    private(set) var exemplars: [SeriesExemplar] = []
    private var oldest: Int = 0
    /// The position of the newest exemplar of each series, which every scrape repeats.
    private var newest: [Labels: Int] = [:]

    mutating func note(_ metadata: MetricMetadata, now: Int64) throws(DropReason) {
        let bytes: Int = [metadata.name, metadata.type, metadata.help, metadata.unit].reduce(0) { $0 + $1.utf8.count }
        guard !metadata.name.isEmpty, bytes <= Self.maxMetadataBytes else { throw .malformed }
        guard families.count < Self.maxFamilies || families[metadata.name] != nil else { throw .tooManySeries }
        families[metadata.name] = (metadata, now)
    }

    /// Notes the metadata of records that were pushed.
    mutating func note(_ records: [MetricRecord], now: Int64, report: inout IngestReport) {
        var last: String = ""
        for record in records where record.name != last && !record.name.isEmpty && !record.isUp {
            last = record.name
            var metadata = MetricMetadata(name: record.summaryName ?? record.name)
            metadata.help = record.help
            metadata.unit = record.unit
            metadata.type =
                switch record.value {
                case _ where record.summaryName != nil: "summary"
                case .counter: "counter"
                case .gauge: "gauge"
                case .histogram: "histogram"
                }
            do { try note(metadata, now: now) } catch { report.add(of: "metadata", error, rejects: false) }
        }
    }

    mutating func note(_ exemplar: SeriesExemplar) throws(DropReason) {
        let bytes: Int = exemplar.labels.pairs.reduce(0) { $0 + $1.name.utf8.count + $1.value.utf8.count }
        guard bytes <= Self.maxExemplarBytes, StreamKey(labels: exemplar.series).isWithinBounds else {
            throw .malformed
        }
        if let last = newest[exemplar.series].map({ exemplars[$0] }), last.labels == exemplar.labels,
            last.sample.value.bitPattern == exemplar.sample.value.bitPattern
        {
            return
        }
        guard exemplars.count == Self.maxExemplars else {
            newest[exemplar.series] = exemplars.count
            return exemplars.append(exemplar)
        }
        if newest[exemplars[oldest].series] == oldest { newest[exemplars[oldest].series] = nil }
        exemplars[oldest] = exemplar
        newest[exemplar.series] = oldest
        oldest = (oldest + 1) % Self.maxExemplars
    }

    mutating func expire(before horizon: Int64) {
        if families.values.contains(where: { $0.time < horizon }) { families = families.filter { $1.time >= horizon } }
    }
}
