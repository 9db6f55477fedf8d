/// Spans, log lines and metrics on their way to a collector.
public struct TelemetryBatch: Hashable, Sendable {
    public var spans: [SpanRecord]
    public var logs: [LogRecord]
    public var metrics: [MetricRecord]

    public init(spans: [SpanRecord] = [], logs: [LogRecord] = [], metrics: [MetricRecord] = []) {
        (self.spans, self.logs, self.metrics) = (spans, logs, metrics)
    }

    public var count: Int { spans.count + logs.count + metrics.count }
}
