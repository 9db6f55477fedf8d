import ApusObservability
import ApusPromQL

/// Stores the metrics of processes as streams, and tracks whether each process is `up`. Times are Unix milliseconds.
struct MetricRecorder: Sendable {
    static let maximumProcesses = 2000
    /// Marks the processes that are `ProcessState.isWorker`, for which `InstanceDown` is only a warning.
    static let workerMetric: String = "apus_console_worker_info"
    /// How long `up` stays 0 for a process that neither returns nor is replaced.
    static let forgetAfter: Int64 = 900_000

    /// How long a process may have run beside the one that it replaces.
    static let overlap: Int64 = 120_000

    var table: StreamTable
    var spans: SpanMetrics
    /// By job and instance.
    private var processes: [TelemetryOrigin: ProcessState] = [:]
    /// The store's own downtime does not count as the silence of a process.
    private let openedAt: Int64

    /// - Parameter table: as read from the files; processes that had an `up` are expected back.
    init(table: StreamTable, now: Int64) {
        (self.table, openedAt) = (table, now)
        spans = SpanMetrics(now: now)
        for stream in table.streams(named: ["up"]) where !stream.isEnded && stream.lastTime > now - Self.forgetAfter {
            // The `up` of another Prometheus, by remote write or federation.
            if stream.key.isOfProcess { continue }
            let rows = stream.rows(from: now - Self.forgetAfter, to: .max)
            guard let seen = rows.last(where: { $0.values == [1] })?.time else { continue }
            var process = ProcessState(firstSeen: stream.firstTime, lastSeen: seen)
            process.isUp = rows.last?.values == [1]
            process.serviceInNamespace = stream.key.serviceInNamespace
            processes[stream.key.origin] = process
        }
        for stream in table.streams(named: [Self.workerMetric]) where !stream.isEnded {
            processes[stream.key.origin]?.isForeign = true
        }
        for stream in table.streams(named: [MetricRecord.stopTimeName]) where !stream.isEnded {
            let seen: Int64 = processes[stream.key.origin]?.lastSeen ?? now
            processes[stream.key.origin]?.hasStopped = seen - stream.lastTime <= ProcessState.minTimeout
        }
    }

    var statuses: [ProcessStatus] {
        processes.map {
            ProcessStatus(
                job: $0.service, instance: $0.instance, isUp: $1.isUp,
                lastHeardUnixNanoseconds: $1.lastSeen * 1_000_000)
        }.sorted { ($0.job, $0.instance) < ($1.job, $1.instance) }
    }

    mutating func add(_ record: MetricRecord, now: Int64) throws(DropReason) {
        let key = StreamKey(record)
        guard key.isWithinBounds else { throw .malformed }
        guard !record.isStale else { return try end(key, at: record.unixNanoseconds / 1_000_000) }
        let origin = TelemetryOrigin(service: record.origin.job(in: record.namespace), instance: record.origin.instance)
        guard processes[origin] != nil || processes.count < Self.maximumProcesses else { throw .tooManySeries }
        let last = table.tail(of: key)
        var process = processes[origin] ?? ProcessState(firstSeen: now, lastSeen: now)
        process.note(record, lastTime: record.isAuxiliary ? nil : last?.time, now: now)
        processes[origin] = process

        var row: SampleRow = record.row
        let zero: Int64? = record.isDelta ? nil : zeroTime(record, process, lastTime: last?.time)
        if record.isExponential, case .histogram(let bounds, _, _) = record.value {
            let previous: [Double]? = record.isDelta || zero != nil ? nil : last?.values
            row.values = ExponentialGrid.row(row.values ?? [], bounds: bounds, after: previous)
        }
        if record.isDelta {
            if case .counter(let change) = record.value, change < 0 { throw .malformed }
            let window = (start: record.startUnixNanoseconds, end: record.unixNanoseconds)
            return try table.add(delta: row.values ?? [], during: window, to: key, exemplars: record.exemplars)
        }
        if let last, last.time == row.time,
            last.isEnded || !last.values.elementsEqual(row.values ?? [], by: { $0.bitPattern == $1.bitPattern })
        {
            throw .duplicate
        }
        if let zero, zero < row.time {
            try table.append(SampleRow(time: zero, values: Array(repeating: 0, count: key.width)), to: key)
        }
        try table.append(row, to: key, exemplars: record.exemplars)
        // A collector that scrapes marks the ends of series itself, and sends `up` anywhere in a request.
        if record.isUp, !record.isForeign { table.end(origin, at: row.time) }
    }

    /// Writes `up` for each process that pushes, and the metrics that are derived from spans.
    ///
    /// - Returns: a reason for each sample that was dropped.
    mutating func tick(now: Int64) -> [DropReason] {
        var served: [String: Set<String>] = [:]
        for (origin, process) in processes where process.isUp {
            served[origin.service, default: []].formUnion(process.protocols)
        }
        var drops: [DropReason] = spans.flush(to: &table, except: served, now: now)
        for (origin, process) in processes.sorted(by: { $0.value.lastSeen < $1.value.lastSeen }) {
            let isSilent = now - max(process.lastSeen, openedAt) > process.timeout
            let hasEnded: Bool = isSilent && process.hasEndedNormally
            let isMissing = isSilent || process.lastSeen < openedAt
            let isGone =
                now - process.lastSeen > Self.forgetAfter || isMissing && claimSuccessor(of: origin, process)
                || hasEnded
            if isSilent { processes[origin]?.isUp = false }
            // The results of a script stay in queries for the lookback, as in Prometheus.
            if isSilent || isGone, !(hasEnded && process.isWorker) { table.end(origin, at: now) }
            func key(_ name: String) -> StreamKey {
                let labels = Labels(name: name, ["job": origin.service, "instance": origin.instance])
                return StreamKey(labels: labels, serviceInNamespace: process.serviceInNamespace)
            }
            // These write only stale markers. If that fails, the series still goes stale by its age.
            if isGone || !process.isWorker { try? table.append(SampleRow(time: now), to: key(Self.workerMetric)) }
            if isGone {
                processes[origin] = nil
                try? table.append(SampleRow(time: now), to: key("up"))
            } else if !process.isScraped {
                do throws(DropReason) {
                    try table.append(SampleRow(time: now, values: [process.isUp && !isSilent ? 1 : 0]), to: key("up"))
                    if process.isWorker {
                        try table.append(SampleRow(time: now, values: [1]), to: key(Self.workerMetric))
                    }
                } catch {
                    drops.append(error)
                }
            }
        }
        return drops
    }

    /// Ends a series. The last point of a histogram need not repeat its bounds.
    private mutating func end(_ key: StreamKey, at time: Int64) throws(DropReason) {
        var keys: [StreamKey] = [key]
        if key.bounds != nil, table.id(of: key) == nil {
            keys = table.streams(named: [key.labels.name]).map(\.key).filter { $0.labels == key.labels }
        }
        for key in keys { try table.append(SampleRow(time: time), to: key) }
    }

    /// Returns whether a new instance has replaced the silent one, which then does not count as down.
    private mutating func claimSuccessor(of origin: TelemetryOrigin, _ silent: ProcessState) -> Bool {
        // In a rolling deployment the successor starts first. One that started with the silent one is a sibling.
        let since = min(silent.lastSeen, max(silent.lastSeen - Self.overlap, silent.firstSeen + Self.overlap))
        let later = processes.filter { $0.service == origin.service && $1.firstSeen > since && !$1.isSuccessor }
        guard let first = later.min(by: { $0.value.firstSeen < $1.value.firstSeen }) else { return false }
        processes[first.key]?.isSuccessor = true
        return true
    }

    /// Returns when a new or restarted counter or histogram was zero, so that `rate` sees its first increments.
    private func zeroTime(_ record: MetricRecord, _ process: ProcessState, lastTime: Int64?) -> Int64? {
        if case .gauge = record.value { return nil }
        let start = record.startUnixNanoseconds / 1_000_000
        guard start > lastTime ?? 0 else { return nil }
        if let before = process.exportBefore { return max(before, start) }
        return record.unixNanoseconds / 1_000_000 - start < ProcessState.firstTimeout ? start : nil
    }
}
