public import Logging

/// A log line as a value.
public struct LogRecord: Hashable, Sendable {
    public var origin: TelemetryOrigin
    public var unixNanoseconds: Int64
    public var level: Logger.Level
    /// The label of the logger.
    public var logger: String
    public var message: String
    /// The trace of the span in which the line was written.
    public var traceID: TraceContext.TraceID?
    public var spanID: TraceContext.SpanID?
    public var attributes: [TelemetryAttribute]
    /// The attributes of the process, such as `service.version`, apart from the two in `origin`.
    public var resource: [TelemetryAttribute] = []
    /// Nil unless the scope has a version or attributes. Its name is `logger`.
    public var scope: TelemetryScope?

    package init(
        origin: TelemetryOrigin, unixNanoseconds: Int64, level: Logger.Level, logger: String = "", message: String,
        traceID: TraceContext.TraceID? = nil, spanID: TraceContext.SpanID? = nil, attributes: [TelemetryAttribute] = []
    ) {
        (self.origin, self.unixNanoseconds, self.level, self.logger) = (origin, unixNanoseconds, level, logger)
        (self.message, self.traceID, self.spanID, self.attributes) = (message, traceID, spanID, attributes)
    }
}
