import ApusGRPC
import ApusHTTP
import ApusOTLP
import ApusObservability
import ApusPromQL
import ApusRPC
import ApusTelemetryStore
import Foundation
import NIOCore
import TestSupport
import Testing

@testable import ApusConsole

struct OTLPReceiverTests {
    @Test func `protobuf, gzip and JSON arrive, and the console's own spans do not`() async throws {
        try await APIBench.run { bench in
            let spans = [bench.span("plain"), bench.span("POST /v1/traces", id: 9, service: "apus-console")]
            #expect(try await bench.post("/v1/traces", TelemetryBatch(spans: spans).otlp(.traces)).status == 200)
            let zipped = try Gzip.compress(ByteBuffer(bytes: TelemetryBatch(logs: [bench.line("zipped")]).otlp(.logs)))
            #expect(try await bench.post("/v1/logs", Array(buffer: zipped), "Content-Encoding: gzip").status == 200)
            let now = bench.store.nowUnixNanoseconds
            let json = """
                {"resourceSpans":[{"scopeSpans":[{"spans":[{"traceId":"\(APIBench.trace)","spanId":"0000000000000002",
                "parentSpanId":"0000000000000001","name":"json","startTimeUnixNano":"\(now)","endTimeUnixNano":"\(now)"}]}]}]}
                """
            let response = try await bench.send(
                "POST /v1/traces", ["Content-Type: application/json; charset=utf-8"], body: Array(json.utf8))
            #expect(response.bodyText == "{}" && response.header("content-type") == "application/json")
            let trace = try #require(try await bench.store.trace(APIBench.trace))
            #expect(trace.rows.map(\.span.name) == ["plain", "json"] && trace.logs.map(\.message) == ["zipped"])
        }
    }

    @Test func `a span without an end counts when it is sent again as ended`() async throws {
        try await APIBench.run { bench in
            let now = bench.store.nowUnixNanoseconds
            for (name, end) in [("open", 0), ("ended", now + 1_000)] {
                let json = """
                    {"resourceSpans":[{"scopeSpans":[{"scope":{"name":"library"},"spans":[{"traceId":"\(APIBench.trace)",
                    "spanId":"0000000000000002","kind":2,"name":"\(name)","startTimeUnixNano":"\(now)",
                    "endTimeUnixNano":"\(end)"}]}]}]}
                    """
                _ = try await bench.send("POST /v1/traces", ["Content-Type: application/json"], body: Array(json.utf8))
                await bench.store.maintain()
            }
            let counts = LabelMatcher("__name__", equals: "apus_span_server_duration_seconds_count")
            try await eventually {
                await bench.store.maintain()
                return try bench.store.series(matching: [counts], from: 0, to: .max).contains {
                    $0.labels["route"] == "ended"
                }
            }
            #expect(try bench.store.series(matching: [counts], from: 0, to: .max).count == 1)
        }
    }

    @Test func `a request that is not OTLP is rejected with the reason`() async throws {
        try await APIBench.run { bench in
            let bomb = try Gzip.compress(ByteBuffer(repeating: 0, count: OTLPReceiver.maximumBytes + 1))
            let responses = try await [
                bench.post("/v1/traces", [0x0A, 0xFF]), bench.post("/v1/logs", [1, 2, 3], "Content-Encoding: gzip"),
                bench.post("/v1/logs", Array(buffer: bomb), "Content-Encoding: gzip"),
                bench.post("/v1/logs", [], "Content-Encoding: zstd"),
                bench.send("POST /v1/metrics", ["Content-Type: text/plain"]),
            ]
            #expect(responses.map(\.status) == [400, 400, 413, 415, 415])
            #expect(responses[0].bodyText.contains("not OTLP"))
        }
    }

    @Test func `work beyond the queue's bound is rejected with a retry delay`() async throws {
        let (work, gate) = (SerialWork("test", maximumWaiting: 1), DispatchSemaphore(value: 0))
        let rejections = await withTaskGroup(of: (any Error)?.self) { group in
            for _ in 0..<2 {
                group.addTask {
                    do { try await work.perform { gate.wait() } } catch { return error }
                    return nil
                }
            }
            let first = await group.next()
            gate.signal()
            return await [first, group.next()].compactMap { $0 as? Problem }
        }
        #expect(rejections.map(\.status) == [429] && rejections.first?.retryAfter == .seconds(1))
    }

    @Test func `a console requires a token, and the ingest token cannot read`() async throws {
        var settings = ConsoleSettings(hostNames: ["console.test"])
        (settings.token, settings.ingestToken) = ("everything", "sending")
        try await APIBench.run(settings) { bench in
            for (token, sends, reads) in [
                ("", 401, 401), ("wrong", 401, 401), ("sending", 200, 401), ("everything", 200, 200),
            ] {
                let header = "Authorization: Bearer \(token)"
                let sent = try await bench.post("/v1/logs", [], header)
                #expect(sent.status == sends)
                for path in ["/api/logs", "/api/top", "/api/spans", "/api/v1/query?query=up", "/api/v1/labels"] {
                    #expect(try await bench.send("GET \(path)", [header], host: "console:4318").status == reads)
                }
            }
        }
    }

    @Test func `a console on the loopback neither receives nor responds without a token`() async throws {
        try await APIBench.run(ConsoleSettings()) { bench in
            let responses = try await [bench.post("/v1/logs", []), bench.send("GET /api/logs")]
            #expect(responses.map(\.status) == [401, 401])
        }
    }

    @Test func `the token may be the password of Basic authentication`() async throws {
        try await APIBench.run { bench in
            for (pair, status) in [("ada:\(TestSecret.value)", 200), ("ada:wrong", 401), (TestSecret.value, 401)] {
                let header = "Authorization: Basic \(Data(pair.utf8).base64EncodedString())"
                let responses = try await [
                    bench.send("GET /api/logs", [header]), bench.send("POST /-/reload", [header]),
                ]
                #expect(responses.map(\.status) == [status, status])
            }
        }
    }

    @Test func `a console runs without a gRPC port that is in use, if it does not require it`() async throws {
        try await APIBench.run { other in
            var settings = ConsoleBench.settings
            settings.grpcPort = other.port
            settings.requiresGRPC = false
            try await APIBench.run(settings) { bench in
                await #expect(throws: (any Error).self) { try await bench.server.boundGRPCPort }
                let response = try await bench.post("/v1/logs", [])
                #expect(response.status == 200)
            }
        }
    }

    @Test func `the charts of a route have the series of other SDKs, in seconds`() async throws {
        try await APIBench.run { bench in
            let now: Int64 = bench.store.nowUnixNanoseconds
            let labels: [MetricRecord.Label] = [
                .init("http_method", "GET"), .init("http_status_code", "500"), .init("http_target", "/a"),
            ]
            let records: [MetricRecord] = [0, 60].map { (count: UInt64) in
                var record = MetricRecord(
                    origin: TelemetryOrigin(service: "web"), name: "http_server_duration_milliseconds", labels: labels,
                    value: .histogram(bounds: [100], counts: [count, 0], sum: 0),
                    unixNanoseconds: now - (70 - Int64(count)) * 1_000_000_000)
                record.namespace = "shop"
                return record
            }
            try await bench.store.ingest(TelemetryBatch(metrics: records))
            let period = Period(from: now / 1_000_000 - 200_000, until: nil, in: bench.store)
            let key = RouteSeries.Key(service: "web", route: "GET /a")
            for service in ["web", nil] {
                let series = RouteSeries(telemetry: bench.store, period: period, service: service)
                #expect(try series.quantile(0.5)[key]?.last?.value == 0.05)
                #expect(try series.rates(onlyFailed: true)[key]?.isEmpty == false)
            }
        }
    }

    @Test func `gRPC arrives with the token, and not without`() async throws {
        var settings = ConsoleBench.settings
        (settings.grpcPort, settings.ingestToken) = (0, "sending")
        try await APIBench.run(settings) { bench in
            let port = try #require(try await bench.server.boundGRPCPort)
            try await GRPCClient.with("127.0.0.1:\(port)") { client in
                func export(_ token: String) async throws {
                    _ = try await client.unary(
                        raw: "opentelemetry.proto.collector.logs.v1.LogsService/Export",
                        ByteBuffer(bytes: TelemetryBatch(logs: [bench.line(token)]).otlp(.logs)),
                        options: GRPCCallOptions(metadata: ["authorization": "Bearer \(token)"]))
                }
                let error = await #expect(throws: GRPCError.self) { try await export("wrong") }
                #expect(error?.code == .unauthenticated)
                try await export("sending")
            }
            #expect(try await bench.store.logs(LogQuery()).lines.map(\.message) == ["sending"])
        }
    }
}
