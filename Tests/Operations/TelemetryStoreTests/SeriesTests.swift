import ApusObservability
import ApusPrimitives
import ApusPromQL
import ApusTelemetryStore
import TestSupport
import Testing

struct SeriesTests {
    @Test(arguments: Search.seeds(1, of: 1...100))
    func `every value comes back bit for bit, after a restart too`(seed: UInt64) async throws {
        var random = SeededRandom(seed: seed)
        let bench = try StoreBench()
        let odd: [Double] = [0, -0.0, 1, -1, 0.1, .infinity, .nan, 4.5e15, -4.5e15, 9.3e18, .leastNonzeroMagnitude]
        let values = (0..<300).map { _ in odd.randomElement(using: &random)! }
        for value in values {
            try await bench.store.ingest(TelemetryBatch(metrics: [bench.metric("value", [:], .gauge(value))]))
            bench.advance(seconds: .random(in: 1...9, using: &random))
        }
        let before = try bench.series("value")[0].samples
        try await bench.reopen()
        let after = try bench.series("value")[0].samples
        for samples in [before, after] { #expect(samples.map(\.value.bitPattern) == values.map(\.bitPattern)) }
        #expect(before.map(\.time) == after.map(\.time))
    }

    @Test func `a sample of up that cannot be stored is counted`() async throws {
        let bench = try StoreBench()
        try await bench.push(bench.metric("calm", [:], .gauge(1)))
        bench.advance(seconds: -2)
        await bench.store.maintain()
        #expect(bench.dropped == ["samples out_of_order": 1])
    }

    @Test func `a histogram is buckets, count and sum, with job, instance and exemplars`() async throws {
        let bench = try StoreBench()
        var record = bench.metric("took", ["job": "own"], .histogram(bounds: [0.25, 1], counts: [1, 2, 4], sum: 9.5))
        record.exemplars = [.init(value: 3, unixNanoseconds: bench.now, traceID: .number(8))]
        try await bench.push(record)
        #expect(try bench.current("took_bucket", by: "le") == ["0.25": 1, "1": 3, "+Inf": 7])
        #expect(try bench.current("took_sum", by: "job") == ["order": 9.5])
        #expect(
            try bench.series("took_count").map(\.labels) == [
                Labels(name: "took_count", ["job": "order", "instance": "a", "exported_job": "own"])
            ])
        let matchers = [try LabelMatcher("__name__", .regex, "took_b.*")]
        #expect(bench.store.exemplars(matching: matchers, last: .seconds(60)) == record.exemplars)
    }

    @Test func `excess values of a label are dropped and counted, and other metrics are kept`() async throws {
        let bench = try StoreBench { $0.maximumSeriesOfMetric = 100 }
        let values = Search.count(10_000, of: 1_000_000)
        for start in stride(from: 0, to: values, by: 10_000) {
            let flood = (start..<start + 10_000).map { bench.metric("flood", ["user": "\($0)"], .counter(1)) }
            try await bench.store.ingest(TelemetryBatch(metrics: flood))
        }
        try await bench.push(bench.metric("calm", [:], .gauge(1)), bench.metric("flood", [:], .gauge(1), job: "cart"))
        #expect(try bench.series("flood").count == 101 && bench.series("calm").count == 1)
        #expect(bench.dropped == ["samples too_many_series": values - 100])
    }

    @Test func `one job cannot take all series, and ended series are evicted`() async throws {
        let bench = try StoreBench { $0.maximumSeries = 100 }
        for round in 0..<5 {
            let names = (0..<200).map { bench.metric("m\(round)_\($0)", [:], .gauge(1)) }
            try await bench.store.ingest(TelemetryBatch(metrics: names))
            try await bench.push(bench.metric("calm\(round)", [:], .gauge(1), job: "cart"))
            #expect(try bench.series("calm\(round)").count == 1 && bench.store.statistics.series <= 100)
            bench.advance(seconds: 400)
            await bench.store.maintain()
        }
    }

    @Test func `the oldest samples are dropped beyond the memory limit`() async throws {
        let bench = try StoreBench { $0.maximumSampleMemoryBytes = 4000 }
        for step in 0..<600 { try await bench.push(bench.metric("value", [:], .gauge(Double(step) + 0.5))) }
        let samples = try bench.series("value")[0].samples
        #expect((20..<400).contains(samples.count) && samples.last?.value == 599.5)
    }

    @Test func `malformed and late samples are counted, repeated ones ignored`() async throws {
        let bench = try StoreBench()
        let early = bench.metric("value", [:], .gauge(1))
        bench.advance(seconds: 1)
        try await bench.push(
            bench.metric("value", [:], .gauge(2)), bench.metric("value", [:], .gauge(2)), early,
            bench.metric("short", [:], .histogram(bounds: [1], counts: [], sum: 0)),
            bench.metric("unsorted", [:], .histogram(bounds: [2, 1], counts: [0, 0, 0], sum: 0)),
            bench.metric("long", ["text": String(repeating: "x", count: 5000)], .gauge(1)))
        #expect(bench.dropped == ["samples malformed": 3, "samples out_of_order": 1])
    }

    @Test func `a silent process is down until it is replaced, and a store restart marks none as down`()
        async throws
    {
        let bench = try StoreBench()
        func push(_ instances: [String], rounds: Int) async throws {
            for _ in 0..<rounds {
                let metrics = instances.map { bench.metric("load", [:], .gauge(1), instance: $0) }
                try await bench.store.ingest(TelemetryBatch(metrics: metrics))
                try await bench.push()
            }
        }
        try await push(["a", "b"], rounds: 3)
        try await bench.reopen { bench.advance(seconds: 120) }
        try await push([], rounds: 1)
        #expect(try bench.current("up", by: "instance") == ["a": 1, "b": 1])
        try await push(["a", "b"], rounds: 2)
        try await push(["a"], rounds: 4)
        #expect(try bench.current("up", by: "instance") == ["a": 1, "b": 0])
        #expect(try bench.current("load", by: "instance") == ["a": 1])
        try await push(["a", "c"], rounds: 1)
        #expect(try bench.current("up", by: "instance") == ["a": 1, "c": 1])
    }

    @Test func `the first errors of a route count from zero, after its restart too`() async throws {
        let bench = try StoreBench()
        try await bench.push(bench.metric("load", [:], .gauge(1)))
        var errors = bench.metric("errors_total", [:], .counter(4))
        errors.startUnixNanoseconds = StoreBench.start - 3600 * StoreBench.second
        try await bench.push(errors)
        #expect(try bench.series("errors_total")[0].samples.map(\.value) == [0, 4])
        (errors.startUnixNanoseconds, errors.unixNanoseconds) = (bench.now - StoreBench.second, bench.now)
        try await bench.push(errors)
        #expect(try bench.series("errors_total")[0].samples.map(\.value) == [0, 4, 0, 4])
    }

    @Test func `routes and the graph have rate, errors and time, across a counter's reset`() async throws {
        let bench = try StoreBench()
        for count in [1000, 1010, 1020, 10, 20] as [UInt64] {
            let fast = MetricRecord.Value.histogram(bounds: [0.1, 1], counts: [9 * count, 0, 0], sum: 0)
            let slow = MetricRecord.Value.histogram(bounds: [0.1, 1], counts: [0, count, 0], sum: 0)
            let server = "http_server_request_duration_seconds"
            try await bench.push(
                bench.metric(server, ["service": "order", "method": "GET", "route": "/a", "status": "200"], fast),
                bench.metric(server, ["service": "order", "method": "GET", "route": "/a", "status": "503"], slow),
                bench.metric(server, ["service": "order", "method": "GET", "route": "/livez", "status": "200"], fast),
                bench.metric(
                    "apus_client_call_duration_seconds", ["service": "order", "peer": "bank", "outcome": "error"], slow),
                bench.metric("apus_gateway_request_duration_seconds", ["service": "order", "route": "r"], slow),
                bench.metric(
                    "apus_gateway_requests_total", ["service": "order", "route": "r", "status": "200"],
                    .counter(Double(count))))
        }
        let routes = bench.store.routes()
        try #require(routes.map { "\($0.service) \($0.route)" } == ["gateway r", "order GET /a"])
        let calls = routes[1].calls
        #expect(calls.calls == 400 && calls.callsPerSecond == 20 && calls.errorShare == 0.1)
        #expect(abs(try #require(calls.p50Seconds) - 0.1 * 200 / 360) < 1e-9)
        #expect(abs(try #require(calls.p99Seconds) - 0.91) < 1e-9)
        let graph = bench.store.serviceGraph()
        #expect(graph.nodes.map(\.name) == ["bank", "gateway", "order"])
        #expect(
            graph.edges.map { "\($0.from) \($0.to) \($0.calls.calls) \($0.calls.errors)" }
                == ["gateway order 40.0 0.0", "order bank 40.0 40.0"])
        #expect(bench.store.routes(last: .seconds(10))[1].calls.calls == 100)
    }
}
