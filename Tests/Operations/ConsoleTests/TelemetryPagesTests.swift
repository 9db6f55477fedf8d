import ApusCoordination
import ApusKV
import ApusObservability
import ApusPrimitives
import ApusTelemetryStore
import Foundation
import Logging
import TestSupport
import Testing

@testable import ApusConsole

struct TelemetryPagesTests {
    private static let now: Int64 = ConsoleBench.now
    private static let second: Int64 = 1_000_000_000

    private static func trace(_ number: UInt64) throws -> TraceContext.TraceID {
        try #require(TraceContext.TraceID(high: 0, low: number))
    }

    private func with(_ batch: TelemetryBatch, _ body: (ConsoleBench) async throws -> Void) async throws {
        try await ConsoleBench.run(with: batch, body)
    }

    private func span(
        _ name: String, of service: String, trace: UInt64, id: UInt64, parent: UInt64 = 0, milliseconds: Int64 = 10
    ) throws -> SpanRecord {
        SpanRecord(
            origin: TelemetryOrigin(service: service), traceID: try Self.trace(trace),
            spanID: try #require(TraceContext.SpanID(id)), parentSpanID: TraceContext.SpanID(parent), name: name,
            startUnixNanoseconds: Self.now - 60 * Self.second + Int64(id), durationNanoseconds: milliseconds * 1_000_000
        )
    }

    private func line(_ message: String, _ level: Logger.Level, in span: SpanRecord) -> LogRecord {
        LogRecord(
            origin: span.origin, unixNanoseconds: span.startUnixNanoseconds, level: level, message: message,
            traceID: span.traceID, spanID: span.spanID)
    }

    /// Every 10 s for six minutes, growing by `perSecond`; calls take between 0.1 and 0.2 s.
    private func series(_ name: String, _ labels: KeyValuePairs<String, String>, perSecond: UInt64) throws
        -> [MetricRecord]
    {
        try (0...36).map { step in
            let (count, time) = (UInt64(step) * 10 * perSecond, Self.now - Int64(36 - step) * 10 * Self.second)
            let value: MetricRecord.Value =
                name.hasSuffix("_seconds")
                ? .histogram(bounds: [0.1, 0.2], counts: [0, count, 0], sum: 0)
                : name.hasSuffix("_total") ? .counter(Double(count)) : .gauge(Double(perSecond))
            let exemplar = MetricRecord.Exemplar(value: 0.15, unixNanoseconds: time, traceID: try Self.trace(1))
            return MetricRecord(
                origin: TelemetryOrigin(service: "shop"), name: name, labels: labels.map { .init($0, $1) },
                value: value,
                startUnixNanoseconds: Self.now - 360 * Self.second, unixNanoseconds: time,
                exemplars: step == 36 ? [exemplar] : [])
        }
    }

    private func calls(to service: String, route: String) throws -> [MetricRecord] {
        let server = "http_server_request_duration_seconds"
        return try series(server, ["method": "GET", "route": route, "service": service, "status": "200"], perSecond: 9)
            + series(server, ["method": "GET", "route": route, "service": service, "status": "503"], perSecond: 1)
            + series(
                "apus_client_call_duration_seconds", ["outcome": "ok", "peer": service, "service": "order"],
                perSecond: 4)
    }

    @Test func `the graph leads to a service, its route, and the trace of an exemplar`() async throws {
        let batch = TelemetryBatch(
            spans: [try span("GET /cards", of: "payment", trace: 1, id: 1)],
            metrics: try calls(to: "payment", route: "/cards"))
        try await with(batch) { bench in
            let overview = try await bench.text("/overview")
            #expect(
                overview.contains("payment 10/s 10 % 199 ms") && overview.contains("order → payment 4/s 0 % 199 ms"))
            let routes = try #require(try await bench.targets(on: "/overview", "/routes?service=payment").first)
            #expect(try await bench.text(routes).contains("payment GET /cards 10/s 10 % 199 ms 150 ms"))
            #expect(try await bench.get(routes).bodyText.ranges(of: "d='M0.0 ").count == 3, "three small charts")
            let route = try #require(try await bench.targets(on: routes, "/routes/one").first)
            let trace = try #require(try await bench.targets(on: route, "/traces/").first)
            #expect(try await bench.text(trace).contains("payment GET /cards 10 ms"))
        }
    }

    @Test func `a trace shows its lines under their spans, and says what is missing`() async throws {
        let root = try span("POST /orders", of: "order", trace: 1, id: 1, milliseconds: 100)
        var charge = try span("Payment.Charge", of: "payment", trace: 1, id: 2, parent: 1, milliseconds: 50)
        charge.error = "no bank"
        var single = try span("Cart.Read", of: "cart", trace: 2, id: 3, parent: 9, milliseconds: 2_000)
        single.isSampled = false
        let (orphan, lost) = (
            try span("x", of: "cart", trace: 3, id: 4, parent: 9), try span("", of: "user", trace: 4, id: 5)
        )
        let logs = [line("the bank is away", .error, in: charge), line("welcome", .info, in: lost)]
        try await with(TelemetryBatch(spans: [charge, root, single, orphan], logs: logs)) { bench in
            let whole = try await bench.text("/traces/\(root.traceID)")
            #expect(
                whole.contains(
                    /order POST \/orders 1 span, 1 failed 100 ms.*Payment.Charge 50 ms Failed: no bank.*error payment the bank is away/
                ))
            #expect(!whole.contains("missing") && whole.contains("Preceding changes"))
            #expect(try await bench.text("/traces?q=\(single.traceID)").contains("This trace was not sampled"))
            #expect(try await bench.text("/traces/\(orphan.traceID)").contains("Spans are missing"))
            #expect(try await bench.text("/traces/\(lost.traceID)").contains(/No span of this trace.*welcome/))

            for (query, found) in [
                ("show=slowest", [2, 1, 3]), ("show=failed", [1]), ("slower=1000", [2]), ("service=cart&name=x", [3]),
                ("q=BANK", [1]), ("until=1699999000000", []),
            ] as [(String, [UInt64])] {
                #expect(
                    try await bench.targets(on: "/traces?\(query)", "/traces/")
                        == found.map { "/traces/\(try Self.trace($0))" })
            }
            let errors = try await bench.text("/logs?level=warning")
            #expect(errors.contains(/the bank is away.*Changes before Trace/) && !errors.contains("welcome"))
            #expect(try await bench.text("/logs?service=user&q=bank").contains("No log lines found"))
        }
    }

    @Test func `partitions are shown with their owners, their load and the slots that nobody serves`() async throws {
        let wait = MetricRecord(
            origin: TelemetryOrigin(service: "shop"), name: "apus_partition_switch_wait_seconds",
            labels: [.init("partition", "1")], value: .gauge(0.04), unixNanoseconds: Self.now)
        let metrics =
            try series("apus_partition_operations_total", ["partition": "1"], perSecond: 7)
            + series("apus_partition_slots", ["partition": "1"], perSecond: 100) + [wait]
        try await with(TelemetryBatch(metrics: metrics)) { bench in
            for (key, process) in [
                "shop/owners/1": "shop-2", "shop/candidates/shop-2": "shop-2", "shop/candidates/shop-3": "shop-3",
                "shop/owners/x": "invalid", "tickets/owners/1": "<xss>",
            ] {
                try await bench.store.put(Bytes("apus/partitions/\(key)"), Bytes(process))
            }
            func register(_ id: String, _ number: Int, epoch: Int64, _ slots: Range<Int>) async throws -> String {
                let label = PartitionAnnouncement(number: number, epoch: epoch, slots: Set(slots)).label
                try await bench.register(
                    ServiceInstance(service: "order", id: id, host: "127.0.0.1", port: 1, metadata: label.metadata))
                try await eventually { try await bench.text("/partitions").contains(id) }
                return try await bench.text("/partitions")
            }
            #expect(try await !register("order-1-p1", 1, epoch: 1, 0..<256).contains("no serving instance"))
            let page = try await register("order-2-p1", 1, epoch: 2, 0..<100)
            #expect(page.contains("order has no serving instance for 156 of 256 slots: 100–255"))
            #expect(page.contains("shop 1 shop-2 100 7/s 40 ms shop standby shop-3 tickets 1 &#60;xss&#62; – – –"))
            #expect(page.contains("order 1 order-1-p1 1 256 former owner order 1 order-2-p1 2 100 serving"))
            #expect(try await !register("order-3-p2", 2, epoch: 1, 100..<256).contains("no serving instance"))
        }
    }

    @Test func `sagas, queues and queries come from the metrics`() async throws {
        let metrics =
            try series("apus_saga_total", ["outcome": "completed", "saga": "order"], perSecond: 2)
            + series("apus_saga_stuck", [:], perSecond: 3)
            + series(
                "apus_saga_step_duration_seconds",
                ["kind": "action", "outcome": "failed", "saga": "order", "step": "charge"],
                perSecond: 1)
            + series("apus_messages_lag", ["group": "mail", "topic": "orders"], perSecond: 7)
            + series("apus_messages_dead_letters", ["group": "mail", "topic": "orders"], perSecond: 2)
        try await with(TelemetryBatch(metrics: metrics)) { bench in
            let sagas = try await bench.text("/runs?last=5m")
            for text in [
                "3 parked", "order completed", "order charge 300 failed 199 ms",
                "Jobs and workflows No service reports any.",
            ] {
                #expect(sagas.contains(text))
            }
            #expect(try await bench.text("/overview").contains("Work that needs an operator 3 parked sagas"))
            #expect(try await bench.text("/queues").contains("orders → mail 7 2 shop"))
            #expect(
                try await bench.text("/query".with(["query": "sum(rate(apus_saga_total[1m]))"])).contains(
                    "Series Value {} 2"))
            for query in [
                "1/0", "0/0", "-1e308", "1e-320",
                "vector(1.7e308) or label_replace(vector(-1.7e308), 'a', 'b', '', '')",
            ] {
                #expect(try await bench.get("/query".with(["query": query])).status == 200, "\(query)")
            }
        }
    }

    @Test func `bad input is named, and empty pages say so`() async throws {
        try await with(TelemetryBatch()) { bench in
            for (target, status, text) in [
                ("/overview", 200, "OTEL_EXPORTER_OTLP_ENDPOINT"), ("/routes/one?service=a&route=b", 200, "No data"),
                ("/overview?last=3y", 400, "last must be one of"), ("/logs?level=loud", 400, "level must be one of"),
                ("/traces?slower=-1", 400, "slower must be"), ("/traces?until=x", 400, "“To” must be"),
                ("/traces/xyz", 400, "32 hexadecimal digits"), ("/traces/\(try Self.trace(1))", 404, "not sampled"),
                ("/query?query=rrate(up)", 422, "1:1: unknown function"), ("/query?query=up&until=0", 200, "No series"),
            ] {
                #expect(try await bench.text(target, status: status).contains(text))
            }
        }
    }

    @Test func `what services report never becomes markup`() async throws {
        let text = "'\"><xss>&\\"
        var span = try span(text, of: text, trace: 1, id: 1)
        (span.error, span.attributes) = (
            text, [.init(text, text), .init("saga.name", text), .init("messaging.destination.name", text)]
        )
        span.events = [.init(name: text, unixNanoseconds: Self.now, attributes: span.attributes)]
        var line = line(text, .error, in: span)
        line.attributes = span.attributes
        let metrics =
            try calls(to: text, route: text) + series("apus_saga_total", ["outcome": text, "saga": text], perSecond: 1)
            + series("apus_messages_lag", ["group": text, "topic": text], perSecond: 1)
        try await with(TelemetryBatch(spans: [span], logs: [line], metrics: metrics)) { bench in
            for target in [
                "/overview", "/routes", "/routes/one".with(["service": text, "route": "GET " + text]), "/traces",
                "/traces".with(["q": text, "name": text, "show": text]), "/traces/\(span.traceID)", "/logs", "/runs",
                "/queues",
                "/query?query=apus_messages_lag",
            ] {
                let page = try await bench.get(target)
                #expect(
                    page.status == 200 && page.bodyText.contains("&#60;xss&#62;") && !page.bodyText.contains("<xss"),
                    "\(target)")
            }
        }
    }
}
