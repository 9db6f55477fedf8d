import ApusObservability
import ApusPrimitives
package import ApusPromQL

extension TelemetryStore {
    /// The number of samples written under one hold of the metrics lock, which bounds the wait of queries.
    private static let samplesUnderLock: Int = 2000

    package var queryEngine: QueryEngine {
        var engine = QueryEngine()
        engine.version = settings.promQLVersion
        return engine
    }

    package var maxSeries: Int { settings.maximumSeries }

    /// The latest metadata of each metric, sorted by name.
    package var metadata: [MetricMetadata] {
        catalog.withLock { $0.families }.values.map(\.metadata).sorted { $0.name < $1.name }
    }

    /// Stores the samples of a scrape or a remote write, with the guarantees of `ingest`, and returns what it dropped.
    ///
    /// - Parameter canRetry: false to count the samples as dropped if the store is too busy for them.
    package func accept(_ batch: SampleBatch, canRetry: Bool) async throws(TelemetryStoreError) -> IngestReport {
        do {
            let report: IngestReport = try await admit(batch.count) { self.write(samples: batch) }
            record(report)
            return report
        } catch {
            if !canRetry, error.code == .behind {
                contents.withLock { $0.statistics.drop(batch.rows.count, of: "samples", .behind) }
            }
            throw error
        }
    }

    /// Returns the exemplars of the series that match any selector, oldest first. Times are Unix milliseconds.
    package func exemplars(matchingAny selectors: [[LabelMatcher]], from: Int64, to: Int64) -> [SeriesExemplar] {
        func matches(_ labels: Labels, _ matchers: [LabelMatcher]) -> Bool {
            matchers.allSatisfy { $0.matches(labels, version: settings.promQLVersion) }
        }
        var found: [SeriesExemplar] = catalog.withLock { $0.exemplars }.filter { exemplar in
            selectors.contains { matches(exemplar.series, $0) }
        }
        for (index, matchers) in selectors.enumerated() {
            for (stream, series) in select(matchers.filter { $0.name != "le" }, from: .min, to: .max) {
                for exemplar in stream.exemplars {
                    let own: Labels? = series.map(\.labels).first { labels in
                        stream.key.bounds == nil || Double(labels["le"]).map { exemplar.value <= $0 } == true
                    }
                    // An earlier selector has added those that it matches.
                    guard let own, selectors.firstIndex(where: { matches(own, $0) }) == index else { continue }
                    let ids: Labels = [
                        "trace_id": "\(exemplar.traceID)", "span_id": exemplar.spanID.map { "\($0)" } ?? "",
                    ]
                    let sample = Sample(time: exemplar.unixNanoseconds / 1_000_000, value: exemplar.value)
                    found.append(SeriesExemplar(series: own, labels: ids, sample: sample))
                }
            }
        }
        return found.filter { from <= $0.sample.time && $0.sample.time <= to }.sorted {
            $0.sample.time < $1.sample.time
        }
    }

    private func write(samples batch: SampleBatch) -> IngestReport? {
        let now: Int64 = nowUnixNanoseconds / 1_000_000
        let (oldest, newest) = (now - retentionNanoseconds / 1_000_000, now + Self.futureNanoseconds / 1_000_000)
        var report = IngestReport()
        report.add(batch.malformed, of: "samples", .malformed)
        for start in stride(from: 0, to: batch.rows.count, by: Self.samplesUnderLock) {
            metrics.withLock { recorder in
                for (series, row) in batch.rows[start...].prefix(Self.samplesUnderLock) {
                    do throws(DropReason) {
                        guard row.time >= oldest else { throw .tooOld }
                        guard row.time <= newest else { throw .future }
                        try recorder.table.append(row, to: series)
                    } catch {
                        report.add(of: "samples", error)
                    }
                }
            }
        }
        catalog.withLock { catalog in
            for exemplar in batch.exemplars {
                do throws(DropReason) { try catalog.note(exemplar) } catch { report.add(of: "exemplars", error) }
            }
            for metadata in batch.metadata {
                do throws(DropReason) { try catalog.note(metadata, now: now) } catch {
                    report.add(of: "metadata", error)
                }
            }
        }
        guard let written = write(TelemetryBatch()) else { return nil }
        for loss in written.counts { report.add(loss.count, of: loss.signal, loss.reason) }
        return report
    }
}

extension StreamTable {
    /// Appends a row, and looks its labels up only if it does not simply continue the stream.
    fileprivate mutating func append(_ row: SampleRow, to series: SeriesReference) throws(DropReason) {
        if let id = series.id, continues(id, of: series.key, with: row) { return }
        try append(row, to: series.key)
        series.id = id(of: series.key)
        guard let last = tail(of: series.key), last.time == row.time else { return }
        let stored: [UInt64]? = last.isEnded ? nil : last.values.map(\.bitPattern)
        guard stored == row.values?.map(\.bitPattern) else { throw .duplicate }
    }
}
