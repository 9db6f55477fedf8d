import ApusObservability

/// The store's record of a process that sends metrics. Times are Unix milliseconds.
struct ProcessState: Sendable {
    static let minTimeout: Int64 = 15_000
    /// The timeout until a process has exported twice. It allows for OpenTelemetry's default interval of a minute.
    static let firstTimeout: Int64 = 75_000
    private static let usualInterval: Int64 = 60_000
    private static let serverProtocols: [String: String] = Dictionary(
        uniqueKeysWithValues: CallConvention.servers.compactMap { one in one.protocolName.map { (one.metric, $0) } })

    /// The arrival of its first export, by the store's clock.
    var firstSeen: Int64
    var lastSeen: Int64
    /// The `StreamKey.serviceInNamespace` of its series.
    var serviceInNamespace: String = ""
    /// Whether the process is scraped, in which case the scraper writes `up`.
    var isScraped: Bool = false
    var isUp: Bool = true
    /// Whether the process has replaced another that fell silent.
    var isSuccessor: Bool = false
    var isForeign: Bool = false
    var hasStopped: Bool = false
    /// The protocols for which it has metrics of the requests that it serves.
    private(set) var protocols: Set<String> = []
    /// The times of its last two exports, by its own clock.
    private var export: Int64?
    private(set) var exportBefore: Int64?
    /// The time between the two exports before the last, or from the start of its metrics to the first.
    private var interval: Int64 = 0
    /// False while it has only sent deltas, which an idle process omits.
    private var exportsWhenIdle: Bool = false

    init(firstSeen: Int64, lastSeen: Int64) {
        self.firstSeen = firstSeen
        self.lastSeen = lastSeen
    }

    /// Whether it is a script or a consumer with another SDK. It serves no requests, and may be meant to exit.
    var isWorker: Bool { isForeign && !isScraped && protocols.isEmpty }

    /// How long it may send nothing before it counts as silent.
    var timeout: Int64 {
        guard let export, let exportBefore else { return Self.firstTimeout }
        let gap: Int64 = max(export - exportBefore, isForeign ? interval : 0)
        return min(max(3 * gap, Self.minTimeout), StreamTable.staleAfter)
    }

    /// Whether its silence means a normal exit. OTLP has no shutdown message, but an SDK then exports ahead of its
    /// schedule, which a killed process cannot do.
    var hasEndedNormally: Bool {
        guard isUp, !isScraped else { return false }
        guard isForeign else { return hasStopped }
        guard exportsWhenIdle, let export else { return true }
        guard let exportBefore else { return isWorker || interval < Self.usualInterval * 5 / 6 }
        return export - exportBefore < interval - max(interval / 20, 100)
    }

    /// - Parameter lastTime: the time of the previous sample of the record's series.
    mutating func note(_ record: MetricRecord, lastTime: Int64?, now: Int64) {
        let time: Int64 = record.unixNanoseconds / 1_000_000
        // Some exporters give each series a time of its own.
        let isSecondPoint: Bool = record.isForeign && lastTime.map { $0 >= export ?? 0 && $0 < time } == true
        if isSecondPoint || time > (export ?? 0) + 500 {
            if let export, let exportBefore { interval = export - exportBefore }
            exportBefore = export
            export = time
            hasStopped = false
        }
        if exportBefore == nil, record.startUnixNanoseconds > 0 {
            interval = min(max(interval, time - record.startUnixNanoseconds / 1_000_000), Self.usualInterval)
        }
        lastSeen = now
        isUp = !record.isUp || record.value != .gauge(0) && record.value != .counter(0)
        isScraped = isScraped || record.isUp
        isForeign = record.isForeign
        serviceInNamespace = record.namespace.isEmpty ? "" : record.origin.service
        if record.name == MetricRecord.stopTimeName { hasStopped = true }
        if !record.isDelta, !record.isAuxiliary { exportsWhenIdle = true }
        if let name = Self.serverProtocols[record.name] { protocols.insert(name) }
    }
}
