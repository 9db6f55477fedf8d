/// A span that has ended.
public struct SpanRecord: Hashable, Sendable {
    /// The raw values are OTLP's.
    public enum Kind: UInt8, Hashable, Sendable {
        case `internal` = 1
        case server, client, producer, consumer
    }

    /// Something that happened during the span.
    public struct Event: Hashable, Sendable {
        public var name: String
        public var unixNanoseconds: Int64
        public var attributes: [TelemetryAttribute]

        package init(name: String, unixNanoseconds: Int64, attributes: [TelemetryAttribute] = []) {
            self.name = name
            self.unixNanoseconds = unixNanoseconds
            self.attributes = attributes
        }
    }

    /// A reference to a related span, usually of another trace, such as the producer of a message.
    public struct Link: Hashable, Sendable {
        public var traceID: TraceContext.TraceID
        public var spanID: TraceContext.SpanID
        public var attributes: [TelemetryAttribute]

        public init(
            traceID: TraceContext.TraceID, spanID: TraceContext.SpanID, attributes: [TelemetryAttribute] = []
        ) {
            self.traceID = traceID
            self.spanID = spanID
            self.attributes = attributes
        }
    }

    public var origin: TelemetryOrigin
    public var traceID: TraceContext.TraceID
    public var spanID: TraceContext.SpanID
    /// Nil for the first span of a trace.
    public var parentSpanID: TraceContext.SpanID?
    public var name: String
    public var kind: Kind
    public var startUnixNanoseconds: Int64
    public var durationNanoseconds: Int64
    /// Why it failed; nil when it did not.
    public var error: String?
    /// False for a span that was kept only because it failed or was slow: the rest of its trace may be missing, and
    /// counting such spans says nothing about rates.
    public var isSampled: Bool
    public var attributes: [TelemetryAttribute]
    public var events: [Event]
    public var links: [Link] = []
    /// The attributes of the process, such as `service.version`, apart from the two in `origin`.
    public var resource: [TelemetryAttribute] = []
    /// Nil for a span that Apus recorded.
    public var scope: TelemetryScope?

    package init(
        origin: TelemetryOrigin, traceID: TraceContext.TraceID, spanID: TraceContext.SpanID,
        parentSpanID: TraceContext.SpanID? = nil, name: String, kind: Kind = .internal, startUnixNanoseconds: Int64,
        durationNanoseconds: Int64, error: String? = nil, isSampled: Bool = true,
        attributes: [TelemetryAttribute] = [], events: [Event] = []
    ) {
        (self.origin, self.traceID, self.spanID, self.parentSpanID) = (origin, traceID, spanID, parentSpanID)
        (self.name, self.kind, self.error, self.isSampled) = (name, kind, error, isSampled)
        (self.startUnixNanoseconds, self.durationNanoseconds) = (startUnixNanoseconds, durationNanoseconds)
        (self.attributes, self.events) = (attributes, events)
    }
}

extension SpanRecord {
    /// The attribute that marks a span which was exported before its end.
    package static var inProgressKey: String { "apus.in_progress" }
}
