import ApusObservability
import ApusTelemetryStore
import TestSupport
import Testing

@testable import ApusConsole

struct SearchPagesTests {
    @Test func `a time is UTC unless it has an offset, and a date covers its day`() {
        let now: Int64 = ConsoleBench.now / 1_000_000
        let cases: [(text: String, before: Int64)] = [
            ("2023-11-14 22:13:20", 0), ("2023-11-14 22:13:20 UTC", 0), ("2023-11-14t22:13:19.5z", 500), ("now", 0),
            ("2023-11-14T23:13+01:00", 20_000), ("2023-11-14T16:43:20-0530", 0), ("1.5s", 1_500), ("2d", 172_800_000),
            ("0001-01-01 00:00", now),
        ]
        for (text, before) in cases {
            #expect(SearchTime.milliseconds(text, now: now) == (now - before)...(now - before), "\(text)")
        }
        #expect(SearchTime.milliseconds("1970-01-02", now: now) == 86_400_000...172_799_999)
        for text in ["", "30", "2023-02-29", "2023-11-14 24:00", "2023-11-14 10:00 CET", "14.11.2023", "-1h"] {
            #expect(SearchTime.milliseconds(text, now: now) == nil, "\(text)")
        }
    }

    @Test(arguments: ["/traces", "/logs"])
    func `a search covers an absolute range`(path: String) async throws {
        let hours: [Int64] = [0, 5, 30]
        let batch: TelemetryBatch = TelemetryBatch(
            spans: hours.map { Recorded.span("age-\($0)", trace: UInt64($0 + 1), hoursAgo: $0) },
            logs: hours.map { Recorded.line("age-\($0)", hoursAgo: $0) })
        let cases: [(query: String, found: [Int64])] = [
            ("since=2023-11-13&until=2023-11-13", [30]), ("since=2023-11-14&last=1m", [0, 5]),
            ("since=2023-11-14+17:13&until=2023-11-14+17:13:01", [5]), ("until=2023-11-14T19:20%2B02:00", [5]),
            ("since=2023-11-13&until=2023-11-13&reset=1m", [0]),
        ]
        try await ConsoleBench.run(with: batch) { bench in
            for (query, found) in cases {
                let text: String = try await bench.text("\(path)?\(query)")
                #expect(hours.filter { text.contains("age-\($0)") } == found, "\(query)")
            }
            #expect(try await bench.text("\(path)?since=2023-11-13").contains("from 2023-11-13 00:00:00 UTC to now"))
            #expect(try await bench.text("\(path)?since=2023-11-15", status: 400).contains("it is now 22:13:20 UTC"))
            let invalid: RawResponse = try await bench.get("\(path)?since=yesterday")
            #expect(invalid.status == 400 && invalid.bodyText.contains("value='yesterday'"), "the form keeps its input")
        }
    }

    @Test(arguments: ["/traces?q=item", "/logs?q=item"])
    func `the pages of a search have every result once, even if all have the same time`(first: String) async throws {
        let numbers: [UInt64] = Array(1...120)
        let batch: TelemetryBatch = TelemetryBatch(
            spans: numbers.map { Recorded.span("item-\($0)", trace: $0) },
            logs: numbers.map { Recorded.line("item-\($0)") })
        try await ConsoleBench.run(with: batch) { bench in
            var pages: [Set<Substring>] = []
            var next: String? = first
            while let page = next, pages.count < 4 {
                pages.append(Set(try await bench.text(page).split(separator: " ").filter { $0.hasPrefix("item-") }))
                next = try await bench.link("Next", on: page)
            }
            #expect(pages.map(\.count) == [50, 50, 20] && Set(pages.joined()).count == 120)
        }
    }

    @Test(arguments: ["/traces", "/logs"])
    func `an empty search says why, and links to one with results`(path: String) async throws {
        try await ConsoleBench.run(with: TelemetryBatch()) { bench in
            let text: String = try await bench.text(path)
            #expect(text.contains("none were received") && text.contains(path == "/logs" ? "log level" : "sample"))
        }
        let batch: TelemetryBatch = TelemetryBatch(
            spans: [
                Recorded.span("early", hoursAgo: 5), Recorded.span("late", trace: 2), Recorded.span("x", hoursAgo: 99),
            ],
            logs: [Recorded.line("early", hoursAgo: 5), Recorded.line("late"), Recorded.line("x", hoursAgo: 99)])
        try await ConsoleBench.run(with: batch) { bench in
            let text: String = try await bench.text("\(path)?q=early")
            #expect(text.contains("The latest match is from 2023-11-14 17:13:00 UTC") && text.contains("too_old"))
            for (label, found) in [("Show it", "order early"), ("Clear the filters", "order late")] {
                let target: String = try #require(try await bench.link(label, on: "\(path)?q=early"))
                #expect(try await bench.text(target).contains(found))
            }
            #expect(try await bench.text("\(path)?until=2023-11-01").contains("retention"))
        }
    }

    @Test func `the list of metrics is filtered, and each leads to a query for its type`() async throws {
        func samples(_ name: String, help: String = "", _ value: (UInt64) -> MetricRecord.Value) -> [MetricRecord] {
            (0...5 as ClosedRange<Int64>).map {
                MetricRecord(
                    origin: TelemetryOrigin(service: "order"), name: name, help: help, labels: [.init("zone", "eu")],
                    value: value(UInt64($0) * 120), unixNanoseconds: ConsoleBench.now - (5 - $0) * 60_000_000_000)
            }
        }
        var metrics: [MetricRecord] = samples("jobs_total", help: "Finished <jobs>.") { .counter(Double($0)) }
        metrics += samples("open_count") { _ in .gauge(7) }
        metrics += samples("wait_seconds") { .histogram(bounds: [1, 2], counts: [0, $0, 0], sum: 0) }
        metrics += samples("size_count") { .counter(Double($0)) } + samples("size_sum") { .counter(Double($0 * 3)) }
        let cases: [(metric: String, value: String)] = [
            ("jobs_total", "} 2"), ("open_count", "} 7"), ("wait_seconds", "} 1.99"), ("size", "} 3"),
        ]
        try await ConsoleBench.run(with: TelemetryBatch(metrics: metrics)) { bench in
            let list: String = try await bench.text("/query")
            #expect(list.contains("jobs_total Finished &#60;jobs&#62;. counter 1 open_count gauge 1 size summary 2"))
            #expect(list.contains("wait_seconds histogram 5"))
            #expect(try await bench.targets(on: "/query?q=FINISHED", "/query?metric").count == 1)
            #expect(try await bench.targets(on: "/query?type=histogram", "/query?metric").count == 1)
            for (metric, value) in cases {
                let target: String = try #require(try await bench.link(metric, on: "/query"))
                #expect(try await bench.text(target).hasSuffix(value), "\(metric)")
            }
            let grouped: String = try #require(try await bench.link("zone", on: "/query?metric=open_count"))
            #expect(try await bench.text(grouped).hasSuffix("{zone=&#34;eu&#34;} 7"))
        }
    }

    @Test func `a tag is exact in the search within a trace`() async throws {
        var spans = [Recorded.span("root"), Recorded.span("child", id: 2, parent: 1)]
        (spans[0].attributes, spans[1].attributes) = ([.init("customer.id", 42)], [.init("customer.id", 421)])
        try await ConsoleBench.run(with: TelemetryBatch(spans: spans)) { [spans] bench in
            let text = try await bench.text("/traces/\(spans[0].traceID)?q=customer.id%3D42")
            #expect(text.contains("1 of 2 spans match"))
        }
    }

    @Test func `a trace ID may lack its leading zeros`() async throws {
        var line = Recorded.line("card declined")
        let span = Recorded.span("charge", trace: 0x0a3c_e929_d0e0_e473)
        line.traceID = span.traceID
        let batch = TelemetryBatch(
            spans: [span, Recorded.span("order 1234567890123456", trace: 0x42), Recorded.span("answer 42", trace: 7)],
            logs: [line])
        try await ConsoleBench.run(with: batch) { bench in
            for id in ["0a3ce929d0e0e473", "A3CE929D0E0E473", "00000a3ce929d0e0e473"] {
                for page in ["/traces/", "/traces?q=", "/logs?q=", "/api/traces/", "/api/logs?trace="] {
                    let body = try await bench.get(page + id).bodyText
                    #expect(body.contains("card declined"), "\(page)\(id)")
                }
            }
            // Other numbers are still searched as text.
            #expect(try await bench.text("/traces?q=1234567890123456").contains("order 1234567890123456"))
            #expect(try await bench.text("/traces?q=42").contains("answer 42"))
        }
    }
}
