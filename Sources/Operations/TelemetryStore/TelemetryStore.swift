import ApusObservability
import ApusPrimitives
import ApusRuntime
package import ApusStorage
package import Logging
import ServiceLifecycle

/// The last hours of spans, log lines and metrics, in bounded files and bounded memory; see docs/guides/operations/telemetry-store.md.
///
/// ```swift
/// let store = try TelemetryStore(folder: "console-data", logger: logger)
/// try await store.ingest(batch)
/// let slow = try await store.spans(SpanQuery(service: "order", slowerThan: .seconds(1)))
/// let trace = try await store.trace(slow[0].traceID)
/// ```
package final class TelemetryStore: Service {
    /// The state that queries need about the files. It has its own lock, so that a hung disk blocks no page.
    struct Contents: Sendable {
        var statistics = TelemetryStatistics()
        var services: Set<String> = []
        var waitingRecords = 0
        var lastErrorLog: Int64 = 0
        /// When the disk last rejected a write, in nanoseconds since 1970.
        var lastDiskFailure: Int64?
    }

    /// The most spans or lines that one query returns.
    package static let maximumResults = 10_000
    private static let maintenanceInterval = Duration.seconds(5)
    private static let diskFailureNanoseconds: Int64 = 30_000_000_000

    let settings: Settings
    let retentionNanoseconds: Int64
    let logger: Logger
    /// Nil once the store has stopped. Only `writing` and `reading` take this lock.
    let files: Locked<TelemetryFiles?>
    let metrics: Locked<MetricRecorder>
    let catalog: Locked<SeriesCatalog> = Locked(SeriesCatalog())
    let contents = Locked(Contents())
    let writing = BlockingQueue("apus.telemetry.write")
    let reading = BlockingQueue("apus.telemetry.read")
    private let clock: @Sendable () -> Int64

    /// Opens or creates the directory, and loads its contents. Torn and damaged writes are skipped.
    ///
    /// - Parameter now: the wall clock in nanoseconds since 1970; nil for the system's.
    /// - Throws: `TelemetryStoreError.Code.cannotOpen`.
    package convenience init(
        folder: String, settings: Settings = Settings(), logger: Logger, now: (@Sendable () -> Int64)? = nil
    ) throws(TelemetryStoreError) {
        try self.init(folder: folder, settings: settings, disk: .posix, logger: logger.lateBound, now: now)
    }

    package init(
        folder: String, settings: Settings, disk: Disk, logger: Logger, now: (@Sendable () -> Int64)?
    ) throws(TelemetryStoreError) {
        try settings.check()
        let clock = now ?? { Timestamp.unixNanoseconds }
        let retention = settings.retention.components.seconds * 1_000_000_000
        (self.settings, self.logger, self.clock, retentionNanoseconds) = (settings, logger, clock, retention)
        var (table, rows) = (StreamTable(settings: settings), 0)
        let opened = try TelemetryFiles(path: folder, settings: settings, retentionNanoseconds: retention, disk: disk) {
            table.restore($0, to: $1, id: &$2)
            rows += 1
            // Expire periodically, as when the rows were written, so that the bounds admit the same streams.
            if rows % 200_000 == 0 { table.expire(now: $0.time, horizon: $0.time - retention / 1_000_000) }
        }
        let damaged = opened.damagedBytes
        if damaged > 0 { logger.warning("skipped torn or damaged telemetry", metadata: ["bytes": "\(damaged)"]) }
        metrics = Locked(MetricRecorder(table: table, now: clock() / 1_000_000))
        files = Locked(opened)
        contents.withLock { $0.statistics.damagedBytes = damaged }
        expire(now: clock())
    }

    /// The current time by the store's clock.
    package var nowUnixNanoseconds: Int64 { clock() }

    package var statistics: TelemetryStatistics {
        var statistics = contents.withLock { $0.statistics }
        statistics.series = metrics.withLock { $0.table.count }
        return statistics
    }

    /// Whether the disk has rejected a write in the last 30 seconds. It resets by time, because a console that is not
    /// ready may get no telemetry whose write could succeed.
    package var isDiskFailing: Bool {
        contents.withLock { $0.lastDiskFailure }.map { abs(clock() - $0) < Self.diskFailureNanoseconds } ?? false
    }

    /// The services that have spans or log lines, sorted; a new one is there within five seconds.
    package var services: [String] { contents.withLock { $0.services }.sorted() }

    /// The processes that send metrics or are scraped, by job and instance.
    package var processes: [ProcessStatus] { metrics.withLock { $0.statuses } }

    /// Removes what is too old and writes `up`, until graceful shutdown or cancellation; then closes the store.
    package func run() async {
        try? await cancelWhenGracefulShutdown {
            while true {
                await self.maintain()
                try await Task.sleep(for: Self.maintenanceInterval)
            }
        }
        await close()
    }

    /// Finishes queued writes and unlocks the directory. Call it only if you do not call `run`.
    package func close() async {
        await writing.perform { self.files.withLock { $0 = nil } }
    }
}
