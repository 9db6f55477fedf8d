import ApusOTLP
import ApusObservability
import ApusPromQL
import ApusTelemetryStore
import Foundation
import Logging
import TestSupport
import TestTiers
import Testing

@testable import ApusConsole

/// Each part of OpenTelemetry's data model is kept, or reported as a partial success.
struct OTLPDataModelTests {
    /// Posts metrics as JSON, in which `NOW` stands for the time. Returns the body of the response.
    private func post(_ scopes: String..., to bench: APIBench) async throws -> String {
        let list: String = scopes.enumerated().map { #"{"scope":{"name":"s\#($0)"},"metrics":[\#($1)]}"# }.joined(
            separator: ",")
        let json: String = #"{"resourceMetrics":[{"scopeMetrics":[\#(list)]}]}"#
        let body = Array(json.replacing("NOW", with: #""timeUnixNano":"\#(bench.store.nowUnixNanoseconds)""#).utf8)
        return try await bench.send("POST /v1/metrics", ["Content-Type: application/json"], body: body).bodyText
    }

    /// Returns the last samples by their labels, without the name, `job` and `instance`.
    private func last(_ name: String, in bench: APIBench) throws -> [String] {
        try bench.store.series(matching: [LabelMatcher("__name__", equals: name)], from: 0, to: .max).map { series in
            let labels: Labels = series.labels.filter { !["__name__", "job", "instance"].contains($0) }
            return "\(labels) " + (series.samples.last.map { $0.isStale ? "stale" : "\($0.value)" } ?? "")
        }.sorted()
    }

    @Test(.tags(.system)) func `what the SDK for Python sends with deflate is kept, over HTTP and gRPC`() async throws {
        var settings = ConsoleBench.settings
        settings.grpcPort = 0
        try await APIBench.run(settings) { bench in
            let grpc: Int = try #require(try await bench.server.boundGRPCPort)
            let output: String = try await ForeignProgram.python(
                "sender.py", ["\(bench.port)", "\(grpc)", TestSecret.value], packages: "opentelemetry",
                in: "Operations/Peers/OpenTelemetry"
            ).run()
            #expect(output.contains("rejected 1: 1 spans malformed"))
            #expect(try last("jobs_total", in: bench) == ["{} 7.0", "{} 7.0"])
            #expect(try last("took_seconds_count", in: bench) == ["{} 1002.0", "{} 1002.0"])
            let median: String = try await bench.promtool(
                "instant", "histogram_quantile(0.5, sum by (le) (took_seconds_bucket))")
            #expect(median.contains("=> 0.5 "), "\(median)")
            let version: String = try await bench.promtool("instant", #"target_info{service_version="1.2.3"}"#)
            #expect(version.contains(#"job="shop/grpc""#) && version.contains(#"job="shop/http""#))
            #expect(
                bench.store.exemplars(matching: [LabelMatcher("__name__", equals: "jobs_total")], last: .seconds(600))
                    .count == 2)

            let spans: [SpanRecord] = try await bench.store.spans(SpanQuery(onlyFailed: true))
            try #require(spans.count == 2)
            for span in spans {
                #expect(span.resource[key: "service.version"] == .string("1.2.3") && span.scope?.version == "4")
                #expect(
                    span.links.map(\.spanID.value) == [2] && span.links.first?.attributes == [.init("why", "retry")])
                let stack: String = span.events.first?.attributes[key: "exception.stacktrace"]?.description ?? ""
                #expect(stack.hasPrefix("Traceback") && stack.contains("in own_line") && stack.utf8.count > 10_000)
            }
            let lines: [String] = try await bench.client.trace(
                "\(spans[0].traceID)", showsAttributes: true, format: .text)
            #expect(
                lines.contains { $0.contains("> link 0") } && lines.contains { $0.contains("service.version=1.2.3") })
            #expect(
                bench.store.statistics.dropped.map { "\($0.count) \($0.signal) \($0.reason)" } == ["1 spans malformed"])
        }
    }

    @Test(
        arguments: [
            ("a.b", "By/s", "gauge", "a_b_bytes_per_second"), ("a", "1", "gauge", "a_ratio"),
            ("a", "1", "counter", "a_total"), ("a", "1", "sum", "a"), ("a", "{job}/s", "sum", "a_per_second"),
            ("a..total.b", "h", "counter", "a_b_hours_total"), ("a", "%", "gauge", "a_percent"),
            ("a.milliseconds", "s", "gauge", "a_milliseconds_seconds"), ("a.bytes.b", "By", "gauge", "a_bytes_b"),
            ("1a", "apples", "gauge", "_1a_apples"),
        ] as [(String, String, String, String)])
    func `a metric has the name that Prometheus gives it`(name: String, unit: String, kind: String, expected: String)
        throws
    {
        let data: String =
            kind == "gauge" ? #""gauge":{"# : #""sum":{"aggregationTemporality":2,"isMonotonic":\#(kind == "counter"),"#
        let json: String = """
            {"resourceMetrics":[{"scopeMetrics":[{"metrics":[
            {"name":"\(name)","unit":"\(unit)",\(data)"dataPoints":[{"asInt":"1"}]}}]}]}]}
            """
        let record: MetricRecord = try TelemetryBatch(otlp: Array(json.utf8), signal: .metrics, encoding: .json)
            .metrics[0]
        #expect(record.name == expected)
    }

    @Test func `summaries, ends of series, and labels and scopes that collide are kept`() async throws {
        try await APIBench.run { bench in
            let summary: String = """
                {"name":"gc","unit":"s","summary":{"dataPoints":[{NOW,"count":"4","sum":2.5,
                "quantileValues":[{"value":0.1},{"quantile":0.99,"value":2}]}]}}
                """
            let labelled: String = """
                {"name":"load","gauge":{"dataPoints":[{NOW,"asInt":"1","attributes":[{"key":"a_b","value":{"intValue":"2"}},
                {"key":"a.b","value":{"intValue":"1"}},{"key":"1c","value":{"bytesValue":"AQ=="}}]}]}}
                """
            let (one, two) = (
                #"{"name":"same","gauge":{"dataPoints":[{NOW,"asInt":"1"}]}}"#,
                #"{"name":"same","gauge":{"dataPoints":[{NOW,"asInt":"2"}]}}"#
            )
            let size: String = #"{"name":"size","histogram":{"aggregationTemporality":2,"dataPoints":[{NOW,POINT}]}}"#
            let first: String = size.replacing(
                "POINT", with: #""bucketCounts":[1,2,0],"explicitBounds":[1,"Infinity"]"#)
            #expect(try await post("\(summary),\(labelled),\(one),\(first)", two, to: bench) == "{}")
            #expect(try last("gc_seconds", in: bench) == [#"{quantile="0"} 0.1"#, #"{quantile="0.99"} 2.0"#])
            #expect(
                try last("gc_seconds_count", in: bench) + last("gc_seconds_sum", in: bench) == ["{} 4.0", "{} 2.5"])
            #expect(try last("load", in: bench) == [#"{_1c="AQ==", a_b="1;2", key_1c="AQ=="} 1.0"#])
            #expect(try last("same", in: bench) == [#"{otel_scope_name="s1"} 2.0"#, "{} 1.0"])
            #expect(try last("size_count", in: bench) == ["{} 3.0"])
            let sent: Int64 = bench.store.nowUnixNanoseconds
            try await eventually { bench.store.nowUnixNanoseconds > sent + 1_000_000 }
            let ends: [String] = [
                one.replacing(#""asInt":"1""#, with: #""flags":1"#), size.replacing("POINT", with: #""flags":1"#),
            ]
            #expect(try await post(ends.joined(separator: ","), to: bench) == "{}")
            #expect(try last("same", in: bench).last == "{} stale" && last("size_count", in: bench) == ["{} stale"])
        }
    }

    @Test func `dropped and truncated data is reported, counted and shown`() async throws {
        try await APIBench.run { bench in
            let points: String = #"{NOW,"asInt":"1"},{NOW,"asInt":"2"},{"timeUnixNano":"5","asInt":"1"},{NOW}"#
            let response: String = try await post(#"{"name":"load","gauge":{"dataPoints":[\#(points)]}}"#, to: bench)
            #expect(
                response.hasPrefix(#"{"partialSuccess":{"rejectedDataPoints":"3","errorMessage":"1 samples duplicate"#))

            let long: String = "first " + String(repeating: "é", count: 100_000) + " last"
            let json: String = """
                {"resourceLogs":[{"scopeLogs":[{"logRecords":[{"timeUnixNano":"5"},{"severityText":"WARN","eventName":"e",
                "body":{"stringValue":"\(long)"},"droppedAttributesCount":2}]}]}]}
                """
            let logs = try await bench.send("POST /v1/logs", ["Content-Type: application/json"], body: Array(json.utf8))
            #expect(logs.bodyText.contains(#""rejectedLogRecords":"1""#) && logs.bodyText.contains("1 logs truncated"))
            let line: LogRecord = try #require(try await bench.store.logs(LogQuery()).lines.first)
            #expect(
                line.message.hasPrefix("first é") && line.message.hasSuffix("é last") && line.message.contains("é…é"))
            #expect(
                line.level == .warning && line.attributes.map(\.key) == ["otel.dropped_attributes_count", "event.name"])

            #expect(try await bench.post("/v1/logs", [1, 2, 3], "Content-Encoding: deflate").status == 400)
            let page: String = try await bench.send("GET /overview").bodyText
            for text in ["duplicate", "before the retention", "truncated", "requests"] { #expect(page.contains(text)) }
            let top: [String] = try await bench.client.top(window: "1m", service: nil, format: .text)
            #expect(top.count { $0.hasPrefix("Dropped by the console: 1 ") } == 6)
        }
    }
}
