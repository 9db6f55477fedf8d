import ApusPrimitives
import CoreMetrics
import Synchronization

/// One metric with one combination of labels.
final class MetricSeries: Sendable {
    enum Value {
        case number(Double)
        case histogram(buckets: [UInt64], sum: Double)
    }

    private struct Histogram {
        var buckets: [UInt64]
        var sum = 0.0
        var exemplars: [Int: MetricRecord.Exemplar] = [:]
    }

    let kind: MetricKind
    let labels: MetricLabels
    let bounds: [Double]
    let startUnixNanoseconds = Timestamp.unixNanoseconds
    /// The value of a counter or a gauge.
    private let number = Atomic(0.0)
    /// Nil for a counter or a gauge. It has a lock, so that a scrape sees a sum that matches the counts.
    private let histogram: Locked<Histogram>?

    init(kind: MetricKind, labels: MetricLabels, bounds: [Double]) {
        self.kind = kind
        self.labels = labels
        self.bounds = bounds
        switch kind {
        case .counter, .gauge: histogram = nil
        case .timer, .recorder: histogram = Locked(Histogram(buckets: Array(repeating: 0, count: bounds.count + 1)))
        }
    }

    var value: Value {
        histogram?.withLock { .histogram(buckets: $0.buckets, sum: $0.sum) } ?? .number(number.load(ordering: .relaxed))
    }

    var exemplars: [Int: MetricRecord.Exemplar] { histogram?.withLock { $0.exemplars } ?? [:] }

    private func add(_ amount: Double) {
        var (isStored, seen) = (false, number.load(ordering: .relaxed))
        while !isStored {
            (isStored, seen) = number.weakCompareExchange(expected: seen, desired: seen + amount, ordering: .relaxed)
        }
    }

    private func replace(_ amount: Double) {
        number.store(amount, ordering: .relaxed)
    }

    private func observe(_ amount: Double) {
        let bucket = bounds.firstIndex { amount <= $0 } ?? bounds.count
        histogram?.withLock { histogram in
            histogram.buckets[bucket] += 1
            histogram.sum += amount
        }
        guard TelemetryRecorder.isOn, let span = TraceContext.current, span.isSampled else { return }
        let exemplar = MetricRecord.Exemplar(
            value: amount, unixNanoseconds: Timestamp.unixNanoseconds, traceID: span.traceID, spanID: span.spanID)
        histogram?.withLock { $0.exemplars[bucket] = exemplar }
    }
}

extension MetricSeries: CounterHandler, FloatingPointCounterHandler {
    func increment(by amount: Int64) {
        if amount > 0 { add(Double(amount)) }
    }

    func reset() {
        replace(0)
    }
}

extension MetricSeries: MeterHandler {
    func set(_ value: Int64) { replace(Double(value)) }
    func set(_ value: Double) { replace(value) }

    /// Ignores amounts that are not finite, and for a counter those that are not positive.
    func increment(by amount: Double) {
        if kind == .gauge ? amount.isFinite : amount.isFinite && amount > 0 { add(amount) }
    }

    func decrement(by amount: Double) {
        if amount.isFinite { add(-amount) }
    }
}

extension MetricSeries: RecorderHandler {
    func record(_ value: Int64) { record(Double(value)) }

    func record(_ value: Double) {
        if kind == .gauge { replace(value) } else if !value.isNaN { observe(value) }
    }
}

extension MetricSeries: TimerHandler {
    func recordNanoseconds(_ duration: Int64) {
        observe(Double(max(0, duration)) / 1e9)
    }
}
