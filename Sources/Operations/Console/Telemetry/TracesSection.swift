import ApusJSON
import ApusObservability
import ApusTelemetryStore
import Foundation

struct TracesSection: ConsoleSection {
    static let path: String = "/traces"
    private static let pageSize: Int = 50
    /// The spans to read at a time. It is large, because a trace has many spans and the slowest may not be the latest.
    private static let batchSize: Int = 5_000
    /// One huge trace can fill a batch, and must not hide the others.
    private static let maxBatches: Int = 6
    private static let advice: HTML = """
        Services send spans when <code>OTEL_EXPORTER_OTLP_ENDPOINT</code> points to this console. They may sample only
        a fraction of their traces: see <code>OTEL_TRACES_SAMPLER_ARG</code>.
        """

    let tab: ConsoleTab = ConsoleTab(title: "Traces", path: path)
    let telemetry: TelemetryStore
    let timeline: AuditTimeline

    static func link(to id: TraceContext.TraceID) -> String { "\(path)/\(id)" }

    /// Returns a table with the longest of `spans` in each trace.
    static func table(_ spans: [SpanRecord], slowestFirst: Bool = false, limit: Int = pageSize, whenEmpty: String)
        -> HTML
    {
        table(longest(spans, slowestFirst: slowestFirst).prefix(limit), of: spans, whenEmpty: whenEmpty)
    }

    private static func table(_ rows: ArraySlice<SpanRecord>, of spans: [SpanRecord], whenEmpty: String) -> HTML {
        let failures: [TraceContext.TraceID: Int] = Dictionary(
            spans.filter { $0.error != nil }.map { ($0.traceID, 1) }, uniquingKeysWith: +)
        return .table(["Span", "Duration", "Status", "Start time"], Array(rows), whenEmpty: whenEmpty) { span in
            let status: HTML =
                failures[span.traceID].map { .badge("\($0) failed \($0 == 1 ? "span" : "spans")", .warning) }
                ?? .badge("ok", .good)
            let error: HTML? = span.error.map {
                "\(HTML.badge("failed", .bad))<small class='long'>\($0.headline(120))</small> "
            }
            return [
                "<span class='long'><b>\(span.origin.service)</b> \(HTML.link(span.name.headline(120), to: link(to: span.traceID)))</span>",
                .number(Figures.duration(nanoseconds: span.durationNanoseconds)),
                "\(error ?? status)\(if: !span.isSampled, .badge("not sampled"))",
                .time(Date(unixNanoseconds: span.startUnixNanoseconds)),
            ]
        }
    }

    private static func longest(_ spans: [SpanRecord], slowestFirst: Bool) -> [SpanRecord] {
        var seen: Set<TraceContext.TraceID> = []
        let rows: [SpanRecord] = spans.sorted { $0.durationNanoseconds > $1.durationNanoseconds }.filter {
            seen.insert($0.traceID).inserted
        }
        return slowestFirst ? rows : rows.sorted { $0.startUnixNanoseconds > $1.startUnixNanoseconds }
    }

    func addRoutes(to routes: PageRoutes) {
        routes.get(tab.path) { visit in
            if let id = visit.searchedTrace {
                if let trace = try await telemetry.trace(id) { return try await page(of: trace, visit) }
                // A shorter number may be an order number instead of a trace ID.
                if visit.trimmed("q").lowercased() == id.description { throw Self.notFound(id) }
            }
            let orders: [(value: String, text: String)] = [
                ("", "latest"), ("slowest", "slowest"), ("failed", "failed"),
            ]
            let form: HTML = """
                <form class='card row' role='search'>\(telemetry.serviceSelect(visit))
                \(HTML.input("Span name", name: "name", value: visit["name"]))
                \(HTML.input("Text, key=value or trace ID", name: "q", value: visit["q"], "class='wide'"))
                \(HTML.input("Min. duration (ms)", name: "slower", value: visit["slower"], "type='number' min='0'"))
                \(HTML.select("Show", name: "show", orders, chosen: visit["show"]))<span class='break'></span>
                \(PeriodFields(visit).html)<button class='primary'>Search</button></form>
                """
            return try await ConsolePage(title: tab.title, controls: form, content: "").completed {
                try await search(visit, page: &$0)
            }
        }
        routes.get(tab.path + "/:id") { visit in
            guard let id = TraceContext.TraceID(shortened: visit["id"]) else {
                throw Problem.badRequest("A trace ID has up to 32 hexadecimal digits.")
            }
            guard let trace = try await telemetry.trace(id) else { throw Self.notFound(id) }
            return try await page(of: trace, visit)
        }
    }

    private func search(_ visit: Visit, page: inout ConsolePage) async throws {
        let period: Period = try Period(visit, in: telemetry)
        let pager: Pager = try Pager(visit, size: Self.pageSize)
        let query: SpanQuery = SpanQuery(
            service: visit.optional("service"), name: visit.optional("name"), onlyFailed: visit["show"] == "failed",
            slowerThan: try visit.optional("slower").map { _ in .milliseconds(try visit.number("slower")) },
            text: visit.trimmed("q"), time: pager.anchored(period.nanoseconds), limit: Self.batchSize)
        let (spans, isComplete) = try await find(query)
        let filtered: String = tab.path.with([
            "service": visit["service"], "name": visit["name"], "q": visit["q"], "slower": visit["slower"],
            "show": visit["show"],
        ])
        page.subtitle = "The longest matching span of each trace, in \(period.text)."
        guard let newest = spans.first, let oldest = spans.last else {
            page.content = try await empty(query, period, filtered: filtered).html()
            return
        }
        let rows: [SpanRecord] = Self.longest(spans, slowestFirst: visit["show"] == "slowest")
        let table: HTML = Self.table(rows[pager.range(of: rows.count)], of: spans, whenEmpty: "")
        let links: HTML = pager.html(
            count: rows.count, "Traces", at: period.fields.added(to: filtered), newest: newest.startUnixNanoseconds)
        let older: HTML = period.continuation(
            before: oldest.startUnixNanoseconds, of: spans.count, "spans", at: filtered)
        page.content = "<section class='card'>\(table)</section>\(links)\(if: !isComplete, older)"
    }

    /// Returns the latest matching spans, newest first. It reads batches until they fill a page of traces.
    private func find(_ first: SpanQuery) async throws -> (spans: [SpanRecord], isComplete: Bool) {
        var query: SpanQuery = first
        var spans: [SpanRecord] = []
        var seen: [TraceContext.TraceID: Set<TraceContext.SpanID>] = [:]
        for _ in 0..<Self.maxBatches where seen.count <= Self.pageSize {
            let batch: [SpanRecord] = try await telemetry.spans(query)
            spans += batch.filter { seen[$0.traceID, default: []].insert($0.spanID).inserted }
            guard batch.count == query.limit, let oldest = batch.last else { return (spans, true) }
            query.time = query.time.lowerBound...oldest.startUnixNanoseconds
        }
        return (spans, false)
    }

    private func empty(_ query: SpanQuery, _ period: Period, filtered: String) -> EmptySearch {
        EmptySearch(
            noun: "spans", advice: Self.advice, drops: telemetry.statistics.dropped.filter { $0.signal == "spans" },
            period: period, path: tab.path, filtered: filtered
        ) { isFiltered, time in
            var probe: SpanQuery = isFiltered ? query : SpanQuery()
            probe.time = time
            probe.limit = 1
            return try await telemetry.spans(probe).first?.startUnixNanoseconds
        }
    }

    private static func notFound(_ id: TraceContext.TraceID) -> Problem {
        .notFound("Trace \(id) was not found. It was not sampled, has expired, or has not arrived yet.")
    }

    private func page(of trace: Trace, _ visit: Visit) async throws -> ConsolePage {
        let changes: HTML = await timeline.read(for: visit.principal).card(
            before: Date(unixNanoseconds: trace.startUnixNanoseconds))
        return try await SerialWork.pages.perform { try TracePage(trace, visit).page(changes: changes) }
    }
}
