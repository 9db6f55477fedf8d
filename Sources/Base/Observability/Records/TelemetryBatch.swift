/// Spans, log lines and metrics on their way to a collector.
public struct TelemetryBatch: Hashable, Sendable {
    public var spans: [SpanRecord]
    public var logs: [LogRecord]
    public var metrics: [MetricRecord]
    /// Records that a sender had, and that have no form here: spans without an id, some kinds of metrics.
    public var unsupported = 0

    public init(spans: [SpanRecord] = [], logs: [LogRecord] = [], metrics: [MetricRecord] = []) {
        (self.spans, self.logs, self.metrics) = (spans, logs, metrics)
    }

    public var count: Int { spans.count + logs.count + metrics.count }
}
