/// Spans, log lines and metrics on their way to a collector.
public struct TelemetryBatch: Hashable, Sendable {
    public var spans: [SpanRecord]
    public var logs: [LogRecord]
    public var metrics: [MetricRecord]
    /// The number of invalid records that were left out, such as spans without an ID.
    public var unsupported = 0
    /// The number of records of which a part was left out for its size.
    package var truncated: Int = 0

    public init(spans: [SpanRecord] = [], logs: [LogRecord] = [], metrics: [MetricRecord] = []) {
        (self.spans, self.logs, self.metrics) = (spans, logs, metrics)
    }

    public var count: Int { spans.count + logs.count + metrics.count }
}
