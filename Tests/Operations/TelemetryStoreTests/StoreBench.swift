import ApusObservability
import ApusPrimitives
import ApusPromQL
import ApusStorage
import ApusTelemetryStore
import Foundation
import Logging
import TestSupport

/// A store in a temporary directory, on a clock that the test moves.
final class StoreBench {
    static let start: Int64 = 1_800_000_000_000_000_000
    static let second: Int64 = 1_000_000_000
    static let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

    let folder: TemporaryDirectory
    private let clock = Locked(StoreBench.start)
    private let settings: TelemetryStore.Settings
    private let disk: Disk
    private(set) var store: TelemetryStore

    init(disk: Disk = .posix, _ change: (inout TelemetryStore.Settings) -> Void = { _ in }) throws {
        var settings = TelemetryStore.Settings()
        change(&settings)
        let folder = try TemporaryDirectory()
        (self.folder, self.settings, self.disk) = (folder, settings, disk)
        store = try TelemetryStore(folder: folder.path, settings: settings, disk: disk, logger: Self.logger) {
            [clock] in
            clock.withLock { $0 }
        }
    }

    var now: Int64 { clock.withLock { $0 } }

    func reopen(after change: () throws -> Void = {}) async throws {
        await store.close()
        try change()
        store = try TelemetryStore(folder: folder.path, settings: settings, disk: disk, logger: Self.logger) {
            [clock] in
            clock.withLock { $0 }
        }
    }

    func advance(seconds: Int64) { clock.withLock { $0 += seconds * Self.second } }

    func files(_ prefix: String) throws -> [URL] {
        try FileManager.default.contentsOfDirectory(atPath: folder.path).filter { $0.hasPrefix(prefix) }.sorted()
            .map { URL(filePath: folder.file($0)) }
    }

    func span(
        _ id: UInt64, parent: UInt64 = 0, trace: UInt64 = 1, service: String = "order", at offset: Int64 = 0
    ) -> SpanRecord {
        SpanRecord(
            origin: TelemetryOrigin(service: service, instance: "a"), traceID: .number(trace),
            spanID: TraceContext.SpanID(id)!, parentSpanID: TraceContext.SpanID(parent), name: "span \(id)",
            startUnixNanoseconds: now + offset, durationNanoseconds: 1000)
    }

    func line(_ message: String, service: String = "order", level: Logger.Level = .info) -> LogRecord {
        LogRecord(origin: TelemetryOrigin(service: service), unixNanoseconds: now, level: level, message: message)
    }

    func metric(
        _ name: String, _ labels: KeyValuePairs<String, String> = [:], _ value: MetricRecord.Value,
        job: String = "order", instance: String = "a"
    ) -> MetricRecord {
        MetricRecord(
            origin: TelemetryOrigin(service: job, instance: instance), name: name,
            labels: labels.map { MetricRecord.Label($0, $1) }, value: value, unixNanoseconds: now)
    }

    func write(_ messages: String...) async throws {
        try await store.ingest(TelemetryBatch(logs: messages.map { line($0) }))
    }

    /// Ingests the metrics, advances the clock by five seconds, and runs the store's maintenance.
    func push(_ metrics: MetricRecord...) async throws {
        try await store.ingest(TelemetryBatch(metrics: metrics))
        advance(seconds: 5)
        await store.maintain()
    }

    func messages(_ query: LogQuery = LogQuery(limit: 10_000)) async throws -> [String] {
        try await store.logs(query).lines.map(\.message)
    }

    func series(_ name: String) throws -> [Series] {
        try store.series(matching: [LabelMatcher("__name__", equals: name)], from: 0, to: .max)
            .sorted { $0.labels < $1.labels }
    }

    /// The last value of each series that has not ended, by one of its labels.
    func current(_ name: String, by label: String) throws -> [String: Double] {
        try series(name).reduce(into: [:]) { values, series in
            if let last = series.samples.last, !last.isStale { values[series.labels[label]] = last.value }
        }
    }

    var dropped: [String: Int] {
        store.statistics.dropped.reduce(into: [:]) { $0["\($1.signal) \($1.reason)"] = $1.count }
    }
}

extension TraceContext.TraceID {
    static func number(_ low: UInt64) -> Self { Self(high: 7, low: low)! }
}
