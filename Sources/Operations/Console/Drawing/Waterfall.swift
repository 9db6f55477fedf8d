import ApusObservability
import ApusTelemetryStore
import Foundation

/// A trace with a bar for each span, and under each span the lines that were written in it.
struct Waterfall {
    static let maximumSpans = 1_000
    static let maximumLines = 1_000
    private static let deepestIndent = 6

    let trace: Trace

    var html: HTML {
        let services = Set(trace.rows.map(\.span.origin.service)).sorted()
        var room = Self.maximumLines
        func lines(_ all: [LogRecord]) -> [HTML] {
            defer { room -= min(room, all.count) }
            return all.prefix(room).map { $0.html(linksToTrace: false) }
        }
        let rows: [HTML] = trace.rows.prefix(Self.maximumSpans).map {
            "\(row($0, colour: (services.firstIndex(of: $0.span.origin.service) ?? 0) % Chart.colours))\(lines($0.logs))"
        }
        let ruler = HTML.axis(
            "", [0, trace.durationNanoseconds / 2, trace.durationNanoseconds].map(Figures.duration(nanoseconds:)))
        let figures = HTML.figures([
            .figure(Figures.duration(nanoseconds: trace.durationNanoseconds), "in all"),
            .figure(trace.rows.count, trace.rows.count == 1 ? "span" : "spans"),
            .figure(trace.rows.count { $0.span.error != nil }, "failed", .bad),
            .figure(trace.logs.count, trace.logs.count == 1 ? "log line" : "log lines"),
        ])
        let spans: HTML = "\(figures)<section class='card waterfall'><div class='ruler'>\(ruler)</div>\(rows)</section>"
        let others = HTML.card("Log lines whose span was not kept", "<div>\(lines(trace.logsWithoutSpan))</div>")
        return
            "\(gaps.map { HTML.notice($0, .warning) })\(if: !rows.isEmpty, spans)\(if: !trace.logsWithoutSpan.isEmpty, others)"
    }

    /// Why this may not be the whole story.
    private var gaps: [String] {
        var gaps: [String] = []
        if trace.rows.isEmpty {
            gaps.append("No span of this trace was kept, or none has arrived yet. These are its log lines.")
        } else if trace.rows.contains(where: { !$0.span.isSampled }) {
            gaps.append(
                "This trace was not sampled. These are single spans, kept because they failed or were slow; "
                    + "what went well is missing.")
        } else if trace.rows.contains(where: \.isOrphan) {
            gaps.append(
                "Spans are missing: they have not arrived yet, were dropped, or are of a caller that does not report here."
            )
        }
        if trace.isTruncated || trace.rows.count > Self.maximumSpans || trace.logs.count > Self.maximumLines {
            gaps.append("Only the first \(Self.maximumSpans) spans and \(Self.maximumLines) log lines are shown.")
        }
        return gaps
    }

    private func row(_ row: Trace.Row, colour: Int) -> HTML {
        let span = row.span
        let whole = Double(max(trace.durationNanoseconds, 1))
        let offset = span.startUnixNanoseconds &- trace.startUnixNanoseconds
        let x = min(max(Double(offset) / whole * 100, 0), 99.5)
        let width = min(max(Double(span.durationNanoseconds) / whole * 100, 0.5), 100 - x)
        let indent = "d\(min(row.depth, Self.deepestIndent))"
        return """
            <details class='span'><summary><span class='\(indent)'><span class='service c\(colour)'>\(span.origin.service)</span>
            \(span.name.shortened(to: 120)) \(if: row.isOrphan, .badge("parent missing"))</span>
            <svg class='bar \(span.error == nil ? "c\(colour)" : "bad")' aria-hidden='true'>
            <rect x='\(at: x)%' width='\(at: width)%' height='12' rx='2'/></svg>
            \(HTML.number(Figures.duration(nanoseconds: span.durationNanoseconds)))
            \(span.error.map { "<span class='remark bad \(indent)'>Failed: \($0.shortened(to: 300))</span>" as HTML })</summary>
            \(details(of: span, offset: offset))</details>
            """
    }

    private func details(of span: SpanRecord, offset: Int64) -> HTML {
        let own = [
            ("name", span.name), ("kind", "\(span.kind)"), ("instance", span.origin.instance),
            ("began after", Figures.duration(nanoseconds: offset)), ("error", span.error ?? ""),
        ]
        let events = span.events.map {
            (
                "after \(Figures.duration(nanoseconds: $0.unixNanoseconds &- span.startUnixNanoseconds))",
                "\($0.name) \($0.attributes.text)"
            )
        }
        let all = own.filter { !$0.1.isEmpty } + span.attributes.map { ($0.key, $0.value.description) } + events
        return .pairs(all.map { ($0.0, "<code>\($0.1)</code>") })
    }
}
