import ApusObservability
import ApusPromQL

/// All streams of samples, within bounds on their number and their bytes. Times are Unix milliseconds.
struct StreamTable: Sendable {
    /// An appended row that has yet to be written to disk.
    struct Change: Sendable {
        let id: Int
        let key: StreamKey
        let row: SampleRow
    }

    /// A job, or one metric of it.
    private struct Quota: Hashable {
        let job: String
        var metric: String?
    }

    /// Prometheus's lookback: after so long without a sample, no query sees a series.
    static let staleAfter: Int64 = 300_000
    /// Rules keep recording while the disk hangs. Rows beyond this limit stay in memory only.
    private static let maximumChanges = 500_000

    private let settings: TelemetryStore.Settings
    private var streams: [Int: SampleStream] = [:]
    private var ids: [StreamKey: Int] = [:]
    private var byMetric: [String: Set<Int>] = [:]
    /// This and `used` omit ended streams, so that restarts do not use up the quotas.
    private var byProcess: [TelemetryOrigin: Set<Int>] = [:]
    private var used: [Quota: Int] = [:]
    /// The ended streams as of the last `expire`, oldest last. They are evicted to make room for new streams.
    private var ended: [Int] = []
    private var nextID = 0
    private var changes: [Change] = []

    init(settings: TelemetryStore.Settings) { self.settings = settings }

    var count: Int { streams.count }

    /// Returns the end of a stream without its chunks, which the next append would otherwise have to copy.
    func tail(of key: StreamKey) -> (time: Int64, values: [Double], isEnded: Bool, deltas: [Int])? {
        ids[key].flatMap { streams[$0] }.map { ($0.lastTime, $0.latestValues, $0.isEnded, $0.deltas) }
    }

    mutating func note(delta hash: Int, of key: StreamKey) {
        if let id = ids[key] { streams[id]?.note(delta: hash) }
    }

    mutating func takeChanges() -> [Change] {
        defer { changes = [] }
        return changes
    }

    /// A row at the time of the last is a repeated export, and is ignored.
    mutating func append(
        _ row: SampleRow, to key: StreamKey, exemplars: [MetricRecord.Exemplar] = []
    ) throws(DropReason) {
        guard (row.values?.count ?? key.width) == key.width else { throw .malformed }
        let known = ids[key]
        if let known, row.values != nil { streams[known]?.withdrawEnd(for: row.time) }
        let (wasEnded, lastTime) = known.flatMap { streams[$0] }.map { ($0.isEnded, $0.lastTime) } ?? (true, .min)
        guard row.time != lastTime, !wasEnded || row.values != nil else { return }
        guard row.time > lastTime else { throw .outOfOrder }
        if wasEnded { try admit(key, isNew: known == nil) }
        let id = known ?? add(key)
        streams[id]?.append(row)
        if !exemplars.isEmpty { streams[id]?.note(exemplars) }
        if wasEnded || row.values == nil { account(id, key, isLive: wasEnded) }
        if changes.count < Self.maximumChanges { changes.append(Change(id: id, key: key, row: row)) }
    }

    func id(of key: StreamKey) -> Int? { ids[key] }

    /// Appends a row to the stream `id` if it neither begins nor ends the stream.
    mutating func continues(_ id: Int, of key: StreamKey, with row: SampleRow) -> Bool {
        guard streams[id]?.continues(with: row) == true else { return false }
        if changes.count < Self.maximumChanges { changes.append(Change(id: id, key: key, row: row)) }
        return true
    }

    /// Appends a row that was read from the files.
    ///
    /// - Parameter id: kept by the caller for the stream's next row, which then needs no look-up of the key.
    mutating func restore(_ row: SampleRow, to key: StreamKey, id: inout Int?) {
        if let id, streams[id]?.continues(with: row) == true { return }
        try? append(row, to: key)
        (id, changes) = (ids[key], [])
    }

    /// Ends the streams of a process that have no row from `time` on.
    mutating func end(_ origin: TelemetryOrigin, at time: Int64) {
        for id in byProcess[origin] ?? [] {
            if let key = streams[id]?.key { try? append(SampleRow(time: time), to: key) }
        }
    }

    mutating func expire(now: Int64, horizon: Int64) {
        for id in Array(streams.keys) {
            guard let (key, last) = streams[id].map({ ($0.key, $0.lastTime) }) else { continue }
            if last < max(now - Self.staleAfter, horizon) {
                try? append(SampleRow(time: min(now, last + Self.staleAfter)), to: key)
            }
            if last < horizon { remove(id) } else { streams[id]?.removeChunks(before: horizon) }
        }
        ended = streams.filter(\.value.isEnded).map { ($0.value.lastTime, $0.key) }.sorted(by: >).map(\.1)
        makeRoomForSamples(now: now)
    }

    /// Returns the streams in the order in which they began.
    func streams(named names: [String]?) -> [SampleStream] {
        let candidates = names?.flatMap { byMetric[$0] ?? [] } ?? Array(streams.keys)
        return Set(candidates).sorted().compactMap { streams[$0] }
    }

    private mutating func makeRoomForSamples(now: Int64) {
        var horizon: Int64?
        for partsLeft in (1...16).reversed() {
            guard streams.values.reduce(0, { $0 + $1.bytes }) > settings.maximumSampleMemoryBytes else { return }
            let oldest = horizon ?? streams.values.map(\.firstTime).min() ?? now
            let next = oldest + (now - oldest) / Int64(partsLeft)
            for id in Array(streams.keys) { streams[id]?.removeChunks(before: next) }
            horizon = next
        }
    }

    private func quotas(_ key: StreamKey) -> (job: Quota, metric: Quota) {
        (Quota(job: key.labels["job"]), Quota(job: key.labels["job"], metric: key.labels.name))
    }

    private mutating func admit(_ key: StreamKey, isNew: Bool) throws(DropReason) {
        guard key.isWithinBounds else { throw .malformed }
        let (job, metric) = quotas(key)
        guard used[metric, default: 0] < settings.maximumSeriesOfMetric,
            used[job, default: 0] < settings.maximumSeries / 2
        else { throw .tooManySeries }
        while isNew, streams.count >= settings.maximumSeries {
            guard let id = ended.popLast() else { throw .tooManySeries }
            if streams[id]?.isEnded == true { remove(id) }
        }
    }

    private mutating func add(_ key: StreamKey) -> Int {
        nextID += 1
        (streams[nextID], ids[key]) = (SampleStream(key: key), nextID)
        byMetric[key.labels.name, default: []].insert(nextID)
        return nextID
    }

    private mutating func remove(_ id: Int) {
        guard let stream = streams.removeValue(forKey: id) else { return }
        if !stream.isEnded { account(id, stream.key, isLive: false) }
        ids[stream.key] = nil
        let name: String = stream.key.labels.name
        byMetric[name]?.remove(id)
        if byMetric[name]?.isEmpty == true { byMetric[name] = nil }
    }

    private mutating func account(_ id: Int, _ key: StreamKey, isLive: Bool) {
        let (job, metric) = quotas(key)
        for quota in [job, metric] {
            let count = used[quota, default: 0] + (isLive ? 1 : -1)
            used[quota] = count == 0 ? nil : count
        }
        guard key.isOfProcess else { return }
        if isLive { byProcess[key.origin, default: []].insert(id) } else { byProcess[key.origin]?.remove(id) }
        if byProcess[key.origin]?.isEmpty == true { byProcess[key.origin] = nil }
    }
}
