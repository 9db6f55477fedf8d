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
    package struct Exemplar: Hashable, Sendable {
        package var value: Double
        package var unixNanoseconds: Int64
        package var traceID: TraceContext.TraceID
        package var spanID: TraceContext.SpanID?

        package init(
            value: Double, unixNanoseconds: Int64, traceID: TraceContext.TraceID, spanID: TraceContext.SpanID? = nil
        ) {
            (self.value, self.unixNanoseconds, self.traceID, self.spanID) = (value, unixNanoseconds, traceID, spanID)
        }
    }

    public enum Value: Hashable, Sendable {
        case counter(Double)
        case gauge(Double)
        /// `counts` is not cumulative, and has one more element than `bounds`, for the values above the last bound.
        case histogram(bounds: [Double], counts: [UInt64], sum: Double)
    }

    /// The gauge that an exporter sends last when its process shuts down gracefully.
    package static let stopTimeName: String = "apus_process_stop_time_seconds"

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
    /// The latest exemplar of each histogram bucket that has one.
    package var exemplars: [Exemplar]
    /// The unit in Prometheus's spelling, such as `bytes_per_second`. Empty if there is none.
    public var unit: String = ""
    /// Whether `value` is the change since `startUnixNanoseconds`, which a receiver adds to the earlier ones.
    public var isDelta: Bool = false
    /// Whether the series has ended, so that `value` has no meaning: OTLP's flag "no recorded value".
    public var isStale: Bool = false
    /// Whether it was received from an SDK other than that of Apus.
    package var isForeign: Bool = false
    /// The `service.namespace` of a foreign process.
    package var namespace: String = ""
    /// Whether the bounds are those of an exponential histogram, which change from point to point.
    package var isExponential: Bool = false
    /// The name of the summary whose count, sum or quantile this is.
    package var summaryName: String?
    /// Whether it has no data point of its own: `target_info`, or a summary's sum or quantile.
    package var isAuxiliary: Bool = false

    package init(
        origin: TelemetryOrigin, name: String, help: String = "", labels: [Label] = [], value: Value,
        startUnixNanoseconds: Int64 = 0, unixNanoseconds: Int64, exemplars: [Exemplar] = []
    ) {
        (self.origin, self.name, self.help, self.labels, self.value) = (origin, name, help, labels, value)
        (self.startUnixNanoseconds, self.unixNanoseconds) = (startUnixNanoseconds, unixNanoseconds)
        self.exemplars = exemplars
    }
}
