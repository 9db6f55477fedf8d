/// One series of a metric at one moment. Counters and histograms count from `startUnixNanoseconds` on.
public struct MetricRecord: Hashable, Sendable {
    public struct Label: Hashable, Sendable {
        public var name: String
        public var value: String

        public init(_ name: String, _ value: String) {
            self.name = name
            self.value = value
        }
    }

    /// One observation, and the recorded trace that it was made in.
    public struct Exemplar: Hashable, Sendable {
        public var value: Double
        public var unixNanoseconds: Int64
        public var traceID: TraceContext.TraceID
        public var spanID: TraceContext.SpanID?

        public init(
            value: Double, unixNanoseconds: Int64, traceID: TraceContext.TraceID, spanID: TraceContext.SpanID? = nil
        ) {
            (self.value, self.unixNanoseconds, self.traceID, self.spanID) = (value, unixNanoseconds, traceID, spanID)
        }
    }

    public enum Value: Hashable, Sendable {
        case counter(Double)
        case gauge(Double)
        /// `counts` has one element more than `bounds`, for what is above the last; they are not cumulative.
        case histogram(bounds: [Double], counts: [UInt64], sum: Double)
    }

    /// The process: Prometheus's `job` and `instance`.
    public var origin: TelemetryOrigin
    /// As Prometheus shows it, with `_total` or `_seconds`, and without a histogram's `_bucket`.
    public var name: String
    public var help: String
    /// Sorted by name.
    public var labels: [Label]
    public var value: Value
    public var startUnixNanoseconds: Int64
    public var unixNanoseconds: Int64
    /// The latest of each bucket of a histogram that has one.
    public var exemplars: [Exemplar]

    public init(
        origin: TelemetryOrigin, name: String, help: String = "", labels: [Label] = [], value: Value,
        startUnixNanoseconds: Int64 = 0, unixNanoseconds: Int64, exemplars: [Exemplar] = []
    ) {
        (self.origin, self.name, self.help, self.labels, self.value) = (origin, name, help, labels, value)
        (self.startUnixNanoseconds, self.unixNanoseconds) = (startUnixNanoseconds, unixNanoseconds)
        self.exemplars = exemplars
    }
}
