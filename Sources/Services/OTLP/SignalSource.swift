import ApusObservability

/// Provides the process's records of one signal, in batches.
struct SignalSource: Sendable {
    /// The size limit of a batch, well below the 4 MiB that gRPC servers accept.
    private static let batchBytes = 1 << 20
    private static let seriesInBatch = 1024

    let signal: OTLPSignal
    let queue: TelemetryQueue

    var hasFullBatch: Bool {
        switch signal {
        case .traces: queue.spans?.bytes ?? 0 >= Self.batchBytes
        case .logs: queue.logs?.bytes ?? 0 >= Self.batchBytes
        case .metrics: false
        }
    }

    /// Removes and returns the oldest spans or log lines, or returns the current values of all metrics.
    func take() -> [TelemetryBatch] {
        switch signal {
        case .traces:
            return [TelemetryBatch(spans: queue.spans?.take(bytes: Self.batchBytes) ?? [])].filter { $0.count > 0 }
        case .logs:
            return [TelemetryBatch(logs: queue.logs?.take(bytes: Self.batchBytes) ?? [])].filter { $0.count > 0 }
        case .metrics:
            let all = ApusObservability.current?.records(of: TelemetryRecorder.origin) ?? []
            return stride(from: 0, to: all.count, by: Self.seriesInBatch).map {
                TelemetryBatch(metrics: Array(all[$0...].prefix(Self.seriesInBatch)))
            }
        }
    }

    /// The record by which a collector distinguishes a graceful shutdown from a crash.
    static var stopRecord: MetricRecord {
        let now: Int64 = Timestamp.unixNanoseconds
        return MetricRecord(
            origin: TelemetryRecorder.origin, name: MetricRecord.stopTimeName,
            help: "Time of the graceful shutdown of the process since the Unix epoch in seconds.",
            value: .gauge(Double(now) / 1e9), unixNanoseconds: now)
    }

    /// Returns the number of records that a full queue has dropped since the last call.
    func takeDropped() -> Int {
        switch signal {
        case .traces: queue.spans?.takeDropped() ?? 0
        case .logs: queue.logs?.takeDropped() ?? 0
        case .metrics: 0
        }
    }
}
