import ApusObservability
import ApusTelemetryStore
import Foundation

/// The page of a trace: all of it, the subtree of the field `span`, or the spans that match `q` and `show`.
struct TracePage {
    private static let maxAncestors: Int = 4

    private let trace: Trace
    private let visit: Visit
    private let tree: SpanTree
    private let pager: Pager
    private let path: String
    /// The root of the subtree that is shown.
    private let focus: Int?
    /// Nil unless the trace is searched.
    private let matches: [Int]?

    init(_ trace: Trace, _ visit: Visit) throws {
        self.trace = trace
        self.visit = visit
        tree = SpanTree(trace.rows)
        pager = try Pager(visit, size: SpanFolds.maxChildren)
        path = TracesSection.link(to: trace.id)
        let span: String = visit["span"].lowercased()
        focus = span.isEmpty ? nil : trace.rows.firstIndex { $0.span.spanID.description == span }
        let onlyFailed: Bool = visit["show"] == "failed"
        // Without `id`, the fields are those of the search for traces.
        guard !visit["id"].isEmpty, onlyFailed || !visit.trimmed("q").isEmpty else {
            matches = nil
            return
        }
        matches = trace.rowIndices(matching: visit["q"]).filter { !onlyFailed || trace.rows[$0].span.error != nil }
    }

    func page(changes: HTML) -> ConsolePage {
        let failed: Int = trace.rows.count { $0.span.error != nil }
        let figures: HTML = .figures([
            .figure(Figures.duration(nanoseconds: trace.durationNanoseconds), "duration"),
            .figure(trace.rows.count, trace.rows.count == 1 ? "span" : "spans"), .figure(failed, "failed", .bad),
            .figure(trace.logs.count, trace.logs.count == 1 ? "log line" : "log lines"),
        ])
        var waterfall: Waterfall = Waterfall(trace, tree: tree, focus: focus)
        let spans: HTML = matches.map { results($0, in: &waterfall) } ?? subtrees(in: &waterfall)
        let others: HTML = .card(
            "Log lines without a stored span", "<div>\(waterfall.lines(trace.logsWithoutSpan))</div>")
        let notices: [HTML] = warnings.map { .notice($0, .warning) }
        let search: HTML = """
            <form role='search' action='\(path)'><input type='search' name='q' value='\(matches == nil ? "" : visit["q"])'
            placeholder='Find spans' aria-label='Find spans'></form>
            """
        return ConsolePage(
            title: trace.rows.first?.span.name.headline(120) ?? "Trace",
            subtitle:
                "Trace <code>\(trace.id.description)</code>, started \(HTML.time(Date(unixNanoseconds: trace.startUnixNanoseconds)))",
            tools: """
                \(if: trace.rows.count > 1, search)\(if: failed > 0, .button("Failed spans", to: path.with(["show": "failed"])))
                \(if: !trace.logs.isEmpty, .button("Logs", to: trace.logsLink))
                """,
            content: """
                \(notices)\(if: !trace.rows.isEmpty, "\(figures)\(spans)")\(if: !trace.logsWithoutSpan.isEmpty, others)\(changes)
                """)
    }

    private func results(_ matches: [Int], in waterfall: inout Waterfall) -> HTML {
        let title: HTML = "\(HTML.link("Whole trace", to: path)) › \(matches.count) of \(trace.rows.count) spans match"
        let shown: [Int] = Array(matches[pager.range(of: matches.count)])
        let links: HTML = pager.html(
            count: matches.count, "Spans", at: path.with(["q": visit["q"], "show": visit["show"]]))
        return "\(waterfall.html(shown, folds: nil, heading: "<span>\(title)</span>"))\(links)"
    }

    private func subtrees(in waterfall: inout Waterfall) -> HTML {
        let paged: [Int] = focus.map { tree.children[$0] } ?? tree.roots
        let shown: ArraySlice<Int> = paged[pager.range(of: paged.count)]
        let top: [Int] = focus.map { [$0] } ?? Array(shown)
        var folds: SpanFolds = SpanFolds(tree, top: top) {
            $0 == focus ? shown : tree.children[$0].prefix(SpanFolds.maxChildren)
        }
        if visit["fold"] == "none" { folds.expandAll() }
        if visit["fold"] == "all" { folds.collapseAll(but: top.count == 1 ? top : []) }
        let target: String = path.with(["span": visit["span"]])
        let page: String = target.with(["page": visit["page"]])
        let controls: HTML = """
            \(HTML.link("Expand all", to: page.with(["fold": "none"]))) \(HTML.link("Collapse all", to: page.with(["fold": "all"])))
            """
        let heading: HTML =
            "<span>\(breadcrumbs)</span>\(if: !folds.children.isEmpty, "<span class='actions'>\(controls)</span>")"
        let links: HTML = pager.html(
            count: paged.count, focus == nil ? "Root spans" : "Child spans", at: target.with(["fold": visit["fold"]]))
        return "\(waterfall.html(top, folds: folds, heading: heading))\(links)"
    }

    private var breadcrumbs: HTML {
        guard let focus else { return "<b>Spans</b>" }
        let ancestors: [Int] = Array(sequence(first: focus) { tree.parents[$0] }.dropFirst())
        let links: [HTML] = ancestors.prefix(Self.maxAncestors).reversed().map {
            " › \(HTML.link(trace.rows[$0].span.name.headline(40), to: trace.rows[$0].span.link))"
        }
        return "\(HTML.link("Whole trace", to: path))\(if: ancestors.count > links.count, " › …")\(links)"
    }

    private var warnings: [String] {
        var warnings: [String] = []
        if trace.rows.isEmpty {
            warnings.append("No span of this trace was stored, or none has arrived yet. These are its log lines.")
        } else if trace.rows.contains(where: { !$0.span.isSampled }) {
            warnings.append("This trace was not sampled. Only its failed and slow spans were stored.")
        } else if trace.rows.contains(where: \.isOrphan) {
            warnings.append(
                "Spans are missing: they have not arrived yet, were dropped, or belong to a caller that does not export here."
            )
        }
        if trace.isTruncated {
            warnings.append("This trace is truncated to \(TelemetryStore.maximumResults) spans and as many log lines.")
        }
        if focus == nil, !visit["span"].isEmpty {
            warnings.append("Span \(visit["span"].shortened(to: 32)) was not found. This is the whole trace.")
        }
        return warnings
    }
}

extension Trace {
    var logsLink: String {
        let times: [String] = [logs.first, logs.last].map { String(($0?.unixNanoseconds ?? 0) / 1_000_000) }
        return LogsSection.path.with(["q": id.description, "since": times[0], "until": times[1]])
    }
}
