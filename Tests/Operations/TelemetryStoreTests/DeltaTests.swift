import ApusObservability
import ApusPromQL
import ApusTelemetryStore
import Foundation
import Testing

/// Delta temporality, exponential histograms and namespaces.
struct DeltaTests {
    private let bench: StoreBench

    init() throws { bench = try StoreBench() }

    private func delta(_ name: String, _ value: MetricRecord.Value) -> MetricRecord {
        var record: MetricRecord = bench.metric(name, [:], value)
        record.isDelta = true
        record.isForeign = true
        record.startUnixNanoseconds = bench.now - 5 * StoreBench.second
        return record
    }

    /// A cumulative point with the buckets from `offset` on.
    private func exponential(scale: Double, offset: Int, _ counts: [UInt64], instance: String = "a") -> MetricRecord {
        let edges: [Double] = (offset...offset + counts.count).map { exp2(Double($0) * exp2(-scale)) }
        let all: [UInt64] = [0, 0] + counts + [0]
        var record = bench.metric("took", [:], .histogram(bounds: [0] + edges, counts: all, sum: 1), instance: instance)
        record.isExponential = true
        return record
    }

    private func values(_ name: String) throws -> [Double] {
        try bench.series(name).flatMap(\.samples).filter { !$0.isStale }.map(\.value)
    }

    @Test func `deltas add up over a retry, a pause and a restart`() async throws {
        let first: MetricRecord = delta("jobs_total", .counter(3))
        try await bench.push(first)
        try await bench.push(first, delta("jobs_total", .counter(4)))
        bench.advance(seconds: 400)
        await bench.store.maintain()
        try await bench.reopen { bench.advance(seconds: 10) }
        try await bench.push(delta("jobs_total", .counter(1)))
        #expect(try values("jobs_total") == [0, 3, 7, 7, 8])
        #expect(bench.dropped.isEmpty)
    }

    @Test func `deltas of two senders with one identity are both kept, and invalid ones are counted`() async throws {
        try await bench.push(
            delta("jobs_total", .counter(3)), delta("jobs_total", .counter(4)), delta("jobs_total", .counter(-1)),
            delta("jobs_total", .counter(.nan)), delta("queue", .gauge(-2)),
            delta("size", .histogram(bounds: [1], counts: [1, 2], sum: 5)))
        try await bench.push(delta("queue", .gauge(5)), delta("size", .histogram(bounds: [1], counts: [1, 0], sum: 1)))
        #expect(try values("jobs_total") == [0, 3, 7])
        #expect(try values("queue") == [0, -2, 3])
        #expect(try bench.current("size_bucket", by: "le") == ["1": 2, "+Inf": 4])
        #expect(bench.dropped == ["samples malformed": 2])
    }

    @Test func `exponential histograms share their bounds, and no bucket shrinks when the scale falls`() async throws {
        try await bench.push(
            exponential(scale: 6, offset: 3, [10, 0, 5]), exponential(scale: 0, offset: 4, [8], instance: "b"))
        try await bench.push(exponential(scale: 0, offset: 0, [15, 0, 16]))
        try await bench.reopen()
        let buckets: [Series] = try bench.series("took_bucket")
        let bounds: [Set<String>] = ["a", "b"].map { instance in
            Set(buckets.filter { $0.labels["instance"] == instance }.map { $0.labels["le"] })
        }
        #expect(bounds[0] == bounds[1] && bounds[0].count == 21)
        for series in buckets {
            let counts: [Double] = series.samples.map(\.value)
            #expect(counts == counts.sorted(), "\(series.labels)")
        }
        let last: [String: Double] = buckets.filter { $0.labels["instance"] == "a" }.reduce(into: [:]) {
            $0[$1.labels["le"]] = $1.samples.last?.value
        }
        let expected: [Double?] = [0, 15, 31, 31]
        #expect([last["1"], last["4"], last["8"], last["+Inf"]] == expected)
    }

    @Test func `an exponential histogram starts again when its sender does`() async throws {
        try await bench.push(exponential(scale: 3, offset: 0, [10, 20]))
        try await bench.push(exponential(scale: 3, offset: 8, [1]))
        #expect(try values("took_count") == [30, 1])
    }

    @Test func `a series with a namespace continues after a restart, and only its whole job matches`() async throws {
        for value in [1.0, 2.0] {
            var record: MetricRecord = bench.metric("heat_celsius", [:], .gauge(value))
            record.namespace = "shop"
            try await bench.push(record)
            try await bench.reopen()
        }
        func samples(ofJob job: String) throws -> [[Double]] {
            let matchers = [LabelMatcher("__name__", equals: "heat_celsius"), LabelMatcher("job", equals: job)]
            return try bench.store.series(matching: matchers, from: 0, to: .max).map { $0.samples.map(\.value) }
        }
        #expect(try samples(ofJob: "shop/order") == [[1, 2]])
        #expect(try samples(ofJob: "order") == [])
    }
}
