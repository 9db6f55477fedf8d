import ApusObservability
import Foundation

/// The data of one metric in a request. The field numbers are those of opentelemetry-proto's metrics.proto.
struct OTLPMetricData {
    enum Form: CaseIterable {
        case gauge, sum, histogram, exponential, summary

        /// The form's field in `Metric`, and the numbers of three fields in its data points.
        fileprivate var fields: (data: OTLPMessage.Field, attributes: Int, flags: Int, exemplars: Int?) {
            switch self {
            case .gauge: ((5, "gauge"), 7, 8, 5)
            case .sum: ((7, "sum"), 7, 8, 5)
            case .histogram: ((9, "histogram"), 9, 10, 8)
            case .exponential: ((10, "exponentialHistogram"), 1, 10, 11)
            case .summary: ((11, "summary"), 7, 8, nil)
            }
        }
    }

    private static let maxBounds: Int = OTLPMessage.maxNumbers - 2
    /// The maximum number of positive buckets, and of negative ones. SDKs use 160 by default.
    private static let maxExponentialBuckets: Int = 4096

    let form: Form
    private let message: OTLPMessage
    /// 1 for delta, 2 for cumulative. Gauges and summaries have none, and count as cumulative.
    private let temporality: UInt64
    private let isMonotonic: Bool

    /// Returns nil for a metric without data of a known form.
    init?(_ metric: OTLPMessage) throws {
        var found: (form: Form, message: OTLPMessage)?
        for form in Form.allCases where found == nil { found = try metric.message(form.fields.data).map { (form, $0) } }
        guard let found else { return nil }
        form = found.form
        message = found.message
        let hasTemporality: Bool = found.form != .gauge && found.form != .summary
        temporality = try hasTemporality ? found.message.integer((2, "aggregationTemporality")) ?? 0 : 2
        isMonotonic = try found.form == .sum && found.message.integer((3, "isMonotonic")) == 1
    }

    var isDelta: Bool { temporality == 1 }
    var isHistogram: Bool { form == .histogram || form == .exponential }
    /// The kind, which determines the name's suffix. A sum that is not monotonic gets none, not even `_ratio`.
    var kind: MetricKind { isMonotonic ? .counter : form == .gauge ? .gauge : .recorder }

    func eachPoint(_ body: (OTLPMessage) throws -> Void) throws { try message.each((1, "dataPoints"), body) }

    func attributes(of point: OTLPMessage) throws -> [TelemetryAttribute] {
        try point.attributes(form.fields.attributes)
    }

    func isStale(_ point: OTLPMessage) throws -> Bool {
        try (point.integer((form.fields.flags, "flags")) ?? 0) & 1 == 1
    }

    /// Returns the value, for a summary its count, or nil if the point is invalid.
    func value(of point: OTLPMessage, isStale: Bool) throws -> MetricRecord.Value? {
        guard temporality == 1 || temporality == 2 else { return nil }
        switch form {
        case .gauge, .sum:
            let number: Double? = try isStale ? 0 : Self.number(of: point, double: 4)
            return number.map { isMonotonic ? .counter($0) : .gauge($0) }
        case .summary: return .counter(Double(try point.integer((4, "count")) ?? 0))
        case .histogram:
            return try Self.histogram(point) ?? (isStale ? .histogram(bounds: [], counts: [0], sum: 0) : nil)
        case .exponential: return try Self.exponential(point)
        }
    }

    /// Returns the exemplars that have a trace ID.
    func exemplars(of point: OTLPMessage) throws -> [MetricRecord.Exemplar] {
        guard let number = form.fields.exemplars else { return [] }
        var all: [MetricRecord.Exemplar] = []
        try point.each((number, "exemplars")) { one in
            guard all.count <= Self.maxBounds, let trace = try one.traceID(5),
                let value = try Self.number(of: one, double: 3)
            else { return }
            all.append(
                MetricRecord.Exemplar(
                    value: value, unixNanoseconds: try one.time((2, "timeUnixNano")), traceID: trace,
                    spanID: try one.spanID((4, "spanId"))))
        }
        return all
    }

    private static func number(of point: OTLPMessage, double number: Int) throws -> Double? {
        try point.double((number, "asDouble")) ?? point.integer((6, "asInt")).map { Double(Int64(bitPattern: $0)) }
    }

    private static func histogram(_ point: OTLPMessage) throws -> MetricRecord.Value? {
        var counts: [UInt64] = try point.integers((6, "bucketCounts"))
        if counts.isEmpty { counts = [try point.integer((4, "count")) ?? 0] }
        var bounds: [Double] = try point.doubles((7, "explicitBounds"))
        guard counts.count == bounds.count + 1, bounds.count <= maxBounds else { return nil }
        // Some senders include the infinite bound explicitly.
        if bounds.last == .infinity {
            bounds.removeLast()
            let above: UInt64 = counts.removeLast()
            counts[bounds.count] &+= above
        }
        guard bounds.allSatisfy(\.isFinite), zip(bounds, bounds.dropFirst()).allSatisfy({ $0 < $1 }) else { return nil }
        return .histogram(bounds: bounds, counts: counts, sum: try point.double((5, "sum")) ?? 0)
    }

    /// Converts to explicit bounds. With `base = 2^(2^-scale)`, bucket `i` has magnitudes `base^i` to `base^(i+1)`.
    /// The bucket with the bound 0 has the zero count.
    private static func exponential(_ point: OTLPMessage) throws -> MetricRecord.Value? {
        let scale: Int = try point.signed((6, "scale"))
        guard (-10...20).contains(scale) else { return nil }
        let step: Double = exp2(Double(-scale))
        func side(_ field: OTLPMessage.Field) throws -> (edges: [Double], counts: [UInt64]) {
            guard let buckets = try point.message(field) else { return ([], []) }
            let counts: [UInt64] = try buckets.varints((2, "bucketCounts"), limit: maxExponentialBuckets)
            guard !counts.isEmpty else { return ([], []) }
            let offset: Int = try buckets.signed((1, "offset"))
            let edges: [Double] = (offset...offset + counts.count).map {
                min(max(exp2(Double($0) * step), .leastNonzeroMagnitude), .greatestFiniteMagnitude)
            }
            return (edges, counts)
        }
        let (positive, negative) = (try side((8, "positive")), try side((9, "negative")))
        guard max(positive.counts.count, negative.counts.count) <= maxExponentialBuckets else { return nil }
        var bounds: [Double] = negative.edges.reversed().map { -$0 }
        var counts: [UInt64] = negative.counts.isEmpty ? [] : [0] + Array(negative.counts.reversed())
        bounds.append(0)
        counts.append(try point.integer((7, "zeroCount")) ?? 0)
        bounds += positive.edges
        if !positive.counts.isEmpty { counts += [0] + positive.counts }
        return .histogram(bounds: bounds, counts: counts + [0], sum: try point.double((5, "sum")) ?? 0)
    }
}
