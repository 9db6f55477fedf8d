import ApusJSON
import ApusObservability
import ApusTelemetryStore
import Foundation

/// The search for traces, and each as a waterfall.
struct TracesSection: ConsoleSection {
    static let path = "/traces"
    private static let maximumTraces = 100
    /// A trace has many spans, and the slowest need not be among the latest.
    private static let spansSearched = 5_000

    let tab = ConsoleTab(title: "Traces", path: path)
    let telemetry: TelemetryStore
    let timeline: AuditTimeline

    static func link(to id: TraceContext.TraceID) -> String { "\(path)/\(id)" }

    /// Of each trace, the longest of these spans.
    static func table(_ spans: [SpanRecord], slowestFirst: Bool = false, limit: Int = maximumTraces, whenEmpty: String)
        -> HTML
    {
        var seen = Set<TraceContext.TraceID>()
        var rows = spans.sorted { $0.durationNanoseconds > $1.durationNanoseconds }.filter {
            seen.insert($0.traceID).inserted
        }
        if !slowestFirst { rows.sort { $0.startUnixNanoseconds > $1.startUnixNanoseconds } }
        return .table(["Span", "Took", "Outcome", "Began"], Array(rows.prefix(limit)), whenEmpty: whenEmpty) { span in
            let error = span.error.map {
                "\(HTML.badge("failed", .bad))<small class='long'>\($0.shortened(to: 120))</small> " as HTML
            }
            return [
                "<span class='long'><b>\(span.origin.service)</b> \(HTML.link(span.name.shortened(to: 120), to: link(to: span.traceID)))</span>",
                .number(Figures.duration(nanoseconds: span.durationNanoseconds)),
                "\(error ?? .badge("ok", .good))\(if: !span.isSampled, .badge("not sampled"))",
                .clock(Date(unixNanoseconds: span.startUnixNanoseconds)),
            ]
        }
    }

    func addRoutes(to routes: PageRoutes) {
        routes.get(tab.path) { visit in
            guard let id = TraceContext.TraceID(visit.trimmed("q").lowercased()) else { return try await search(visit) }
            return try await trace(id, visit)
        }
        routes.get(tab.path + "/:id") { visit in
            guard let id = TraceContext.TraceID(visit["id"].lowercased()) else {
                throw Problem.badRequest("The ID of a trace is 32 hexadecimal digits.")
            }
            return try await trace(id, visit)
        }
    }

    private func search(_ visit: Visit) async throws -> ConsolePage {
        let period = try Period(visit, in: telemetry)
        let query = SpanQuery(
            service: visit.optional("service"), name: visit.optional("name"), onlyFailed: visit["show"] == "failed",
            slowerThan: try visit.optional("slower").map { _ in .milliseconds(try visit.number("slower")) },
            text: visit.trimmed("q"), time: period.nanoseconds, limit: Self.spansSearched)
        let spans = try await telemetry.spans(query)
        let table = Self.table(spans, slowestFirst: visit["show"] == "slowest", whenEmpty: "No span matches.")
        let traces = Set(spans.map(\.traceID)).count
        let bounds = [
            traces > Self.maximumTraces ? "Showing \(Self.maximumTraces) of \(traces) traces." : "",
            spans.count < query.limit
                ? "" : "Only the latest \(query.limit) matching spans were looked at: narrow the search.",
        ].filter { !$0.isEmpty }
        let kinds = [("", "the latest"), ("slowest", "the slowest"), ("failed", "the failed")]
        return ConsolePage(
            title: tab.title, subtitle: "The longest matching span of each trace, in \(period.text).",
            controls: """
                <form class='card row' role='search'>\(telemetry.serviceSelect(visit))
                \(HTML.input("Span name", name: "name", value: visit["name"]))
                \(HTML.input("Words, or a trace ID", name: "q", value: visit["q"]))
                \(HTML.input("Slower than, in ms", name: "slower", value: visit["slower"], "type='number' min='0'"))
                \(HTML.select("Show", name: "show", kinds, chosen: visit["show"]))\(period.fields)
                <button class='primary'>Search</button></form>
                """,
            content:
                "<section class='card'>\(table)\(if: !bounds.isEmpty, .empty(bounds.joined(separator: " ")))</section>")
    }

    private func trace(_ id: TraceContext.TraceID, _ visit: Visit) async throws -> ConsolePage {
        guard let trace = try await telemetry.trace(id) else {
            throw Problem.notFound(
                "There is nothing of trace \(id). It was not sampled, is older than what is kept, or has not arrived yet."
            )
        }
        let start = Date(unixNanoseconds: trace.startUnixNanoseconds)
        let changes = await timeline.read(for: visit.visitor).card(before: start)
        return ConsolePage(
            title: trace.rows.first?.span.name.shortened(to: 120) ?? "Trace",
            subtitle: "Trace <code>\(id.description)</code>, begun \(HTML.time(start))",
            content: "\(Waterfall(trace: trace).html)\(changes)")
    }
}
