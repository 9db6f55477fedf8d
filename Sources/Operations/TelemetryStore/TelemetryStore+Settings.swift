package import ApusPromQL

extension TelemetryStore {
    /// How much a store keeps.
    package struct Settings: Hashable, Sendable {
        package static let retentions = Duration.seconds(60) ... .seconds(30 * 86_400)

        /// The retention, from a minute to 30 days. Files are deleted whole, so records stay up to a sixteenth longer.
        package var retention = Duration.seconds(6 * 3600)
        /// The total size of the files, at least 1 MiB: three eighths each for spans and logs, a quarter for samples.
        package var maximumBytes = 512 << 20
        /// The memory for samples, which queries read only from there. Beyond it, the oldest are dropped.
        package var maximumSampleMemoryBytes = 128 << 20
        /// The maximum number of series. A histogram counts as one, and one job may have half of them.
        package var maximumSeries = 50_000
        /// The series limit for one metric of one job. It guards against a label with too many values.
        package var maximumSeriesOfMetric = 5000
        /// The most records that may wait for the disk; beyond it, `ingest` throws.
        package var maximumWaitingRecords = 100_000
        /// The version of Prometheus that a console follows in its queries, rules and scrapes.
        package var promQLVersion: PromQLVersion = .v2

        package init() {}

        func check() throws(TelemetryStoreError) {
            guard Self.retentions.contains(retention) else {
                throw TelemetryStoreError(.cannotOpen, "the retention must be between a minute and 30 days")
            }
            guard maximumBytes >= 1 << 20 else {
                throw TelemetryStoreError(.cannotOpen, "the storage limit must be at least 1 MiB")
            }
            guard (1...1 << 30).contains(maximumSeries) else {
                throw TelemetryStoreError(.cannotOpen, "the series limit must be between 1 and 2^30")
            }
        }
    }
}
