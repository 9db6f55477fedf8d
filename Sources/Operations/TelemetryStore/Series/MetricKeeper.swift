import ApusObservability
import ApusPromQL

/// Turns the metrics that processes send into streams, and says of each process whether it is `up`. Times are Unix
/// milliseconds.
struct MetricKeeper: Sendable {
    private struct Process {
        /// By the store's clock.
        var firstHeard: Int64
        var lastHeard: Int64
        /// Of its last two exports, by its own clock.
        var export: Int64?
        var exportBefore: Int64?
        /// It is scraped, and the scraper writes `up`.
        var isScraped = false
        var isUp = true
        /// It has come in the place of one that fell silent.
        var isSuccessor = false

        /// Until it has sent twice, OpenTelemetry's usual interval of a minute is allowed for.
        var patience: Int64 {
            guard let export, let exportBefore else { return MetricKeeper.firstPatience }
            return min(max(3 * (export - exportBefore), MetricKeeper.leastPatience), StreamTable.staleAfter)
        }
    }

    static let maximumProcesses = 2000
    static let leastPatience: Int64 = 15_000
    static let firstPatience: Int64 = 75_000
    /// How long `up` stays 0 for a process that neither returns nor is replaced.
    static let forgetAfter: Int64 = 900_000

    /// How long a process may have run beside the one that it replaces.
    static let overlap: Int64 = 120_000

    var table: StreamTable
    private var processes: [TelemetryOrigin: Process] = [:]
    /// Nobody is silent for the time that the store was not there.
    private let openedAt: Int64

    /// - Parameter table: as read from the files; processes that had an `up` are expected back.
    init(table: StreamTable, now: Int64) {
        (self.table, openedAt) = (table, now)
        for stream in table.streams(named: ["up"]) where !stream.isEnded && stream.lastTime > now - Self.forgetAfter {
            let rows = stream.rows(from: now - Self.forgetAfter, to: .max)
            guard let heard = rows.last(where: { $0.values == [1] })?.time else { continue }
            processes[stream.key.origin] = Process(
                firstHeard: stream.firstTime, lastHeard: heard, isUp: rows.last?.values == [1])
        }
    }

    /// By job, then by instance.
    var statuses: [ProcessStatus] {
        processes.map {
            ProcessStatus(
                job: $0.service, instance: $0.instance, isUp: $1.isUp,
                lastHeardUnixNanoseconds: $1.lastHeard * 1_000_000)
        }.sorted { ($0.job, $0.instance) < ($1.job, $1.instance) }
    }

    mutating func add(_ record: MetricRecord, now: Int64) throws(DropReason) {
        let (key, row) = (StreamKey(record), record.row)
        guard key.isWithinBounds else { throw .malformed }
        guard processes[record.origin] != nil || processes.count < Self.maximumProcesses else { throw .tooManySeries }
        var process = processes[record.origin] ?? Process(firstHeard: now, lastHeard: now)
        // Some exporters give each series a time of its own.
        if row.time > (process.export ?? 0) + 500 {
            (process.exportBefore, process.export) = (process.export, row.time)
        }
        process.lastHeard = now
        process.isUp = !record.isUp || row.values != [0]
        process.isScraped = process.isScraped || record.isUp
        processes[record.origin] = process

        if let time = zeroTime(record, process, lastTime: table.lastTime(of: key)), time < row.time {
            try table.append(SampleRow(time: time, values: Array(repeating: 0, count: key.width)), to: key)
        }
        try table.append(row, to: key, exemplars: record.exemplars)
        if record.isUp { table.end(record.origin, at: row.time) }
    }

    /// Writes `up` for each process that pushes.
    ///
    /// - Returns: a reason for each sample that was dropped.
    mutating func tick(now: Int64) -> [DropReason] {
        var drops: [DropReason] = []
        for (origin, process) in processes.sorted(by: { $0.value.lastHeard < $1.value.lastHeard }) {
            let isSilent = now - max(process.lastHeard, openedAt) > process.patience
            if isSilent {
                processes[origin]?.isUp = false
                table.end(origin, at: now)
            }
            let isAway = isSilent || process.lastHeard < openedAt
            let isGone = now - process.lastHeard > Self.forgetAfter || isAway && claimSuccessor(of: origin, process)
            let up = StreamKey(labels: Labels(name: "up", ["job": origin.service, "instance": origin.instance]))
            if isGone {
                processes[origin] = nil
                table.end(origin, at: now)
                // Only a marker: without it, the series goes stale by its age.
                try? table.append(SampleRow(time: now), to: up)
            } else if !process.isScraped {
                let row = SampleRow(time: now, values: [process.isUp && !isSilent ? 1 : 0])
                do throws(DropReason) { try table.append(row, to: up) } catch { drops.append(error) }
            }
        }
        return drops
    }

    /// A process that restarts under a new instance ID is not down.
    private mutating func claimSuccessor(of origin: TelemetryOrigin, _ silent: Process) -> Bool {
        // In a rolling deployment the new one comes first. One that came together with the silent one is its sibling.
        let since = min(silent.lastHeard, max(silent.lastHeard - Self.overlap, silent.firstHeard + Self.overlap))
        let later = processes.filter { $0.service == origin.service && $1.firstHeard > since && !$1.isSuccessor }
        guard let first = later.min(by: { $0.value.firstHeard < $1.value.firstHeard }) else { return false }
        processes[first.key]?.isSuccessor = true
        return true
    }

    /// When a new or restarted counter or histogram was zero. Without that sample, `rate` would miss the first errors of a route.
    private func zeroTime(_ record: MetricRecord, _ process: Process, lastTime: Int64?) -> Int64? {
        if case .gauge = record.value { return nil }
        let start = record.startUnixNanoseconds / 1_000_000
        guard start > lastTime ?? 0 else { return nil }
        if let before = process.exportBefore { return max(before, start) }
        return record.unixNanoseconds / 1_000_000 - start < Self.firstPatience ? start : nil
    }
}
