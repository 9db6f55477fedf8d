import ApusObservability
import ApusPromQL

/// Counts the calls in the spans of other SDKs, many of which have no metrics of calls, or none that name the peer.
/// A client span waits for its child, whose service is the peer. Times are Unix milliseconds, by the store's clock.
///
/// A span that is sent again counts once. Its last copy replaces the others until the call is flushed to a counter.
struct SpanMetrics: Sendable {
    private struct SpanKey: Hashable {
        let trace: TraceContext.TraceID
        let span: TraceContext.SpanID?
    }

    private struct Tally {
        /// As in a row: the count of each bucket, then the sum.
        var values: [Double] = Array(repeating: 0, count: SpanMetrics.bounds.count + 2)
        var exemplars: [MetricRecord.Exemplar?] = Array(repeating: nil, count: SpanMetrics.bounds.count + 1)
    }

    /// The buckets that the semantic conventions advise for durations of requests.
    private static let bounds: [Double] = [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10]
    /// Three times the delay with which SDKs export spans.
    private static let waitMilliseconds: Int64 = 15_000
    /// The limit for client spans and for server spans. Beyond it, the address alone names the peer.
    private static let maxWaiting: Int = 50_000
    private static let maxAddresses: Int = 10_000
    private static let maxSeries: Int = 20_000
    /// The span of one generation of identities. A span that ended longer ago is not counted at all.
    private static let generationMilliseconds: Int64 = TelemetryStore.futureNanoseconds / 1_000_000
    private static let maxGenerationSize: Int = 500_000

    private var callers: [SpanKey: (call: SpanCall, since: Int64)] = [:]
    /// The service of each server span, by the span of its caller.
    private var callees: [SpanKey: (service: String, since: Int64)] = [:]
    /// The service that last responded to a job at an address. It names the peer of calls without a server span.
    private var services: [[String]: String] = [:]
    /// The calls that the next flush counts, and their indices by identity.
    private var ready: [(call: SpanCall, callee: String?)] = []
    private var readyIndices: [Int: Int] = [:]
    /// The identities of recent calls, in two generations.
    private var seen: Set<Int> = []
    private var seenBefore: Set<Int> = []
    private var generationStart: Int64
    private var tallies: [SpanCall.Series: Tally] = [:]
    private var overflows: Int = 0
    private var lastFlush: Int64

    init(now: Int64) {
        lastFlush = now
        generationStart = now
    }

    mutating func add(_ span: SpanRecord, as call: SpanCall?, now: Int64) {
        if span.kind == .server, span.parentSpanID != nil {
            let parent = SpanKey(trace: span.traceID, span: span.parentSpanID)
            if let caller = callers.removeValue(forKey: parent) {
                enqueue(caller.call, callee: span.origin.service)
            } else if callees.count < Self.maxWaiting {
                callees[parent] = (span.origin.service, now)
            }
        }
        guard let call else { return }
        let key = SpanKey(trace: span.traceID, span: span.spanID)
        guard isNew(call, now: now) else {
            if let index = readyIndices[call.identity] { ready[index].call = call }
            if callers[key]?.call.identity == call.identity { callers[key]?.call = call }
            return
        }
        let callee: String? = call.expectsCallee ? callees.removeValue(forKey: key)?.service : nil
        if call.expectsCallee, callee == nil, callers.count < Self.maxWaiting {
            callers[key] = (call, now)
        } else {
            enqueue(call, callee: callee)
        }
    }

    /// Adds the calls since the last flush to their streams.
    ///
    /// - Parameter served: the protocols for which each job counts its requests itself, including those not sampled.
    /// - Returns: a reason for each sample that was dropped.
    mutating func flush(to table: inout StreamTable, except served: [String: Set<String>], now: Int64) -> [DropReason] {
        countReady()
        for (key, caller) in callers.filter({ now - $0.value.since >= Self.waitMilliseconds }) {
            callers[key] = nil
            count(caller.call, callee: nil)
        }
        callees = callees.filter { now - $0.value.since < Self.waitMilliseconds }
        var drops = [DropReason](repeating: .tooManySeries, count: overflows)
        let wanted = tallies.filter { !$0.key.isServed || served[$0.key.job]?.contains($0.key.protocolName) != true }
        let window = (start: lastFlush * 1_000_000, end: now * 1_000_000)
        for (key, tally) in wanted.map({ (Self.key(of: $0.key), $0.value) }).sorted(by: { $0.0.labels < $1.0.labels }) {
            do throws(DropReason) {
                try table.add(
                    delta: tally.values, during: window, to: key, exemplars: tally.exemplars.compactMap(\.self))
            } catch {
                drops.append(error)
            }
        }
        tallies = [:]
        overflows = 0
        lastFlush = now
        return drops
    }

    private mutating func isNew(_ call: SpanCall, now: Int64) -> Bool {
        if now - generationStart >= Self.generationMilliseconds || seen.count >= Self.maxGenerationSize {
            seenBefore = seen
            seen = []
            generationStart = now
        }
        return seen.insert(call.identity).inserted && !seenBefore.contains(call.identity)
    }

    private mutating func enqueue(_ call: SpanCall, callee: String?) {
        if ready.count >= Self.maxWaiting { countReady() }
        readyIndices[call.identity] = ready.count
        ready.append((call, callee))
    }

    private mutating func countReady() {
        for (call, callee) in ready { count(call, callee: callee) }
        ready = []
        readyIndices = [:]
    }

    private mutating func count(_ call: SpanCall, callee: String?) {
        var series: SpanCall.Series = call.series
        if call.expectsCallee, !series.name.isEmpty {
            let address: [String] = [series.job, series.name]
            if callee != nil, services.count >= Self.maxAddresses { services = [:] }
            if let callee { services[address] = callee }
            series.name = services[address] ?? series.name
        } else if let callee {
            series.name = callee
        }
        guard series.isServed || !series.name.isEmpty else { return }
        guard tallies.count < Self.maxSeries || tallies[series] != nil else { return overflows += 1 }
        let bucket: Int = Self.bounds.firstIndex { call.exemplar.value <= $0 } ?? Self.bounds.count
        var tally: Tally = tallies.removeValue(forKey: series) ?? Tally()
        tally.values[bucket] += 1
        tally.values[Self.bounds.count + 1] += call.exemplar.value
        tally.exemplars[bucket] = call.exemplar
        tallies[series] = tally
    }

    private static func key(of series: SpanCall.Series) -> StreamKey {
        var labels: Labels = [
            "job": series.job, "protocol": series.protocolName, "method": series.method,
            "outcome": series.isError ? "error" : "ok",
        ]
        labels[Labels.metricName] = series.isServed ? CallConvention.spanServerMetric : CallConvention.spanClientMetric
        labels[series.isServed ? "route" : "peer"] = series.name
        return StreamKey(
            labels: labels, bounds: bounds, serviceInNamespace: series.job == series.service ? "" : series.service)
    }
}
