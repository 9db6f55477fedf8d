import ApusOTLP
import ApusObservability
import ApusPrimitives
import Foundation
import Logging
import TestSupport
import TestTiers
import Testing

struct WireTests {
    private static let trace = TraceContext.TraceID("5B8EFFF798038103D269B633813FC60C")!
    private static let span = TraceContext.SpanID(0xeee1_9b7e_c3c1_b174)!

    private static func batch(using random: inout SeededRandom) -> TelemetryBatch {
        let origin = TelemetryOrigin(service: "order", instance: Bool.random(using: &random) ? "" : "order-1")
        let text = String(
            (0..<Int.random(in: 0...200, using: &random)).map { _ in "a\"\n<ü🐦\0".randomElement(using: &random)! })
        let context = TraceContext.root(using: &random).child(using: &random)
        let attributes: [TelemetryAttribute] = [
            .init("text", text), .init("n", .integer(Int64(bitPattern: random.next()))), .init("x", .double(-0.25)),
            .init("b", .bool(false)),
        ]
        let exemplar = MetricRecord.Exemplar(
            value: 3, unixNanoseconds: 8, traceID: context.traceID, spanID: context.spanID)
        let values: [(String, MetricRecord.Value)] = [
            ("a_total", .counter(0)), ("b", .gauge(-.infinity)),
            ("c", .histogram(bounds: [1, 2], counts: [0, random.next(), 0], sum: 3)),
        ]
        var batch = TelemetryBatch(
            spans: [
                SpanRecord(
                    origin: origin, traceID: context.traceID, spanID: context.spanID,
                    parentSpanID: context.parentSpanID, name: "GET /",
                    kind: .consumer, startUnixNanoseconds: 5, durationNanoseconds: 7,
                    error: Bool.random(using: &random) ? text : nil,
                    isSampled: Bool.random(using: &random), attributes: attributes,
                    events: [.init(name: "e", unixNanoseconds: 6, attributes: attributes)])
            ],
            logs: Logger.Level.allCases.map {
                LogRecord(
                    origin: origin, unixNanoseconds: 9, level: $0, logger: "l", message: text, traceID: context.traceID,
                    attributes: attributes)
            },
            metrics: values.map {
                MetricRecord(
                    origin: origin, name: $0, help: "Help.", labels: [.init("k", text)], value: $1,
                    startUnixNanoseconds: 1,
                    unixNanoseconds: 2, exemplars: $0 == "c" ? [exemplar] : [])
            })
        batch.spans[0].links = [SpanRecord.Link(traceID: Self.trace, spanID: Self.span, attributes: attributes)]
        batch.spans[0].resource = attributes
        batch.logs[0].resource = attributes
        batch.logs[0].scope = TelemetryScope(name: "l", version: "2", attributes: attributes)
        for index in batch.metrics.indices {
            batch.metrics[index].isDelta = Bool.random(using: &random)
            batch.metrics[index].isStale = index == 0
        }
        return batch
    }

    @Test func `encoded batches decode to the same records`() throws {
        var random = SeededRandom(seed: 1)
        for _ in 0..<30 {
            let batch = Self.batch(using: &random)
            #expect(try TelemetryBatch(otlp: batch.otlp(.traces), signal: .traces).spans == batch.spans)
            #expect(try TelemetryBatch(otlp: batch.otlp(.logs), signal: .logs).logs == batch.logs)
            #expect(try TelemetryBatch(otlp: batch.otlp(.metrics), signal: .metrics).metrics == batch.metrics)
        }
    }

    @Test func `a damaged request is read or rejected, and a truncated one is rejected`() throws {
        var random = SeededRandom(seed: 2)
        for signal in OTLPSignal.allCases {
            let whole = Self.batch(using: &random).otlp(signal)
            #expect(throws: OTLPError.self) { try TelemetryBatch(otlp: Array(whole.dropLast()), signal: signal) }
            for _ in 0..<200 {
                var bytes = whole
                for _ in 0..<3 {
                    bytes[.random(in: bytes.indices, using: &random)] = .random(in: 0...255, using: &random)
                }
                do { _ = try TelemetryBatch(otlp: bytes, signal: signal) } catch { #expect(error is OTLPError) }
            }
        }
    }

    @Test(arguments: [
        ("[1]", "object"), (#"{"resourceSpans": 3}"#, "resourceSpans must be a message"), ("{", "line 1"),
        (#"{"resourceLogs": []}"#, "must have resourceSpans"),
    ])
    func `errors describe the invalid JSON`(text: String, expected: String) {
        let error = #expect(throws: OTLPError.self) {
            try TelemetryBatch(otlp: Array(text.utf8), signal: .traces, encoding: .json)
        }
        #expect(error?.description.contains(expected) == true, "\(String(describing: error))")
    }

    @Test(.tags(.system)) func `OpenTelemetry's own messages are decoded, in both encodings`() async throws {
        let folder = try TemporaryDirectory()
        try await OTLPCollector.program(["--samples", folder.url.path]).run()
        for encoding in [OTLPEncoding.protobuf, .json] {
            func read(_ signal: OTLPSignal) throws -> TelemetryBatch {
                let data = try Data(contentsOf: URL(filePath: folder.file("\(signal).\(encoding)")))
                return try TelemetryBatch(otlp: Array(data), signal: signal, encoding: encoding)
            }
            let origin = TelemetryOrigin(service: "py")
            var span = SpanRecord(
                origin: origin, traceID: Self.trace, spanID: Self.span, name: "GET /ü", kind: .server,
                startUnixNanoseconds: 1000,
                durationNanoseconds: 2500, error: "failed", attributes: [.init("n", -3), .init("list", "[true, 1.5]")],
                events: [.init(name: "exception", unixNanoseconds: 2000)])
            span.scope = TelemetryScope(name: "lib")
            let line = LogRecord(
                origin: origin, unixNanoseconds: 7, level: .warning, logger: "lib", message: "low", traceID: Self.trace,
                spanID: Self.span)
            let (traces, logs, metrics) = (try read(.traces), try read(.logs), try read(.metrics))
            #expect(traces.spans == [span] && traces.unsupported == 1)
            #expect(logs.logs == [line])
            #expect(metrics.metrics.map(\.name) == ["jobs_done_total", "delta", "http_duration_seconds"])
            #expect(metrics.metrics.map(\.isDelta) == [false, true, false] && metrics.unsupported == 0)
            #expect(
                metrics.metrics.map(\.value) == [
                    .counter(4), .gauge(4), .histogram(bounds: [0.5], counts: [1, 2], sum: 2.5),
                ])
            #expect(metrics.metrics.last?.labels == [.init("http_route", "/a")])
            #expect(metrics.metrics.last?.exemplars.map(\.traceID) == [Self.trace])
        }
    }
}
