import ApusObservability
import ApusTelemetryStore

/// Draws spans as nested bars on one time axis, each with its log lines.
struct Waterfall {
    /// The size of all attributes, stack traces and log lines on a page. Beyond it, they are behind links.
    static let maxDetailBytes: Int = 4 << 20
    /// The number of log lines that one span shows before it links to the rest.
    private static let maxLines: Int = 10
    private static let maxIndent: Int = 12

    private let trace: Trace
    private let tree: SpanTree
    private let focus: Int?
    private let services: [String]
    /// The time axis, in nanoseconds from the start of the trace.
    private let axis: (start: Int64, length: Int64)
    private var bytesLeft: Int = maxDetailBytes

    /// - Parameter focus: the row whose subtree fills the time axis; nil for the whole trace.
    init(_ trace: Trace, tree: SpanTree, focus: Int?) {
        self.trace = trace
        self.tree = tree
        self.focus = focus
        services = Set(trace.rows.map(\.span.origin.service)).sorted()
        let rows: ArraySlice<Trace.Row> = focus.map { trace.rows[$0...($0 + tree.descendants[$0])] } ?? trace.rows[...]
        let start: Int64 = rows.map(\.span.startUnixNanoseconds).min() ?? trace.startUnixNanoseconds
        let length: Int64? = rows.map { $0.span.startUnixNanoseconds &- start &+ $0.span.durationNanoseconds }.max()
        axis = (start &- trace.startUnixNanoseconds, length ?? 0)
    }

    /// - Parameter folds: nil for a flat list of the rows in `top`.
    mutating func html(_ top: [Int], folds: SpanFolds?, heading: HTML) -> HTML {
        let ticks: [Int64] = [0, axis.length / 2, axis.length]
        let ruler: HTML = .axis("", ticks.map { Figures.duration(nanoseconds: axis.start &+ $0) })
        let nodes: [HTML] = top.map { node($0, depth: 0, folds: folds) }
        return """
            <section class='card waterfall'><div class='toolbar'>\(heading)</div>
            \(if: !top.isEmpty, "<div class='ruler'>\(ruler)</div>")\(nodes)</section>
            """
    }

    /// Returns the first of `lines`, and a link if there are more.
    mutating func lines(_ lines: [LogRecord]) -> HTML {
        var shown: [HTML] = []
        for line in lines.prefix(Self.maxLines) where bytesLeft > 0 {
            shown.append(counted(line.html(linksToTrace: false)))
        }
        guard lines.count > shown.count else { return "\(shown)" }
        return "\(shown)<a class='more' href='\(trace.logsLink)'>More log lines (\(lines.count - shown.count))</a>"
    }

    private mutating func node(_ index: Int, depth: Int, folds: SpanFolds?) -> HTML {
        let row: Trace.Row = trace.rows[index]
        let zoom: HTML = .link("Zoom to this span", to: row.span.link)
        let details: HTML = bytesLeft > 0 ? counted(row.span.details(traceStart: trace.startUnixNanoseconds)) : ""
        let logs: HTML = lines(row.logs)
        let subtree: HTML? = folds.map { children(of: index, depth: depth, folds: $0) }
        let isOpen: Bool = index == focus && tree.children[index].isEmpty
        return """
            <div class='node d\(min(depth, Self.maxIndent))'><details class='span'\(if: isOpen, " open")><summary>\(summary(index))</summary>
            <div class='record'>\(details)\(if: index != focus, "<p>\(zoom)</p>")</div></details>\(logs)\(subtree)</div>
            """
    }

    private mutating func children(of index: Int, depth: Int, folds: SpanFolds) -> HTML {
        let all: [Int] = tree.children[index]
        let span: SpanRecord = trace.rows[index].span
        func link(to rest: ArraySlice<Int>, page: String) -> HTML {
            let (text, tone) = tree.summary(of: rest, page.isEmpty ? "" : "more ")
            return rest.isEmpty
                ? "" : "<a class='more \(tone.rawValue)' href='\(span.link.with(["page": page]))'>Show \(text)</a>"
        }
        guard let shown = folds.children[index] else { return link(to: all[...], page: "") }
        // The children of the focus have a pager.
        let more: HTML = index == focus ? "" : link(to: all.dropFirst(shown.count), page: "2")
        let nodes: [HTML] = shown.map { node($0, depth: depth + 1, folds: folds) }
        return """
            <details class='fold'\(if: folds.expanded.contains(index), " open")><summary aria-label='Children of \(span.name.headline(120))'></summary>
            \(nodes)\(more)</details>
            """
    }

    private func summary(_ index: Int) -> HTML {
        let row: Trace.Row = trace.rows[index]
        let span: SpanRecord = row.span
        let colour: Int = (services.firstIndex(of: span.origin.service) ?? 0) % Chart.colours
        let whole: Double = Double(max(axis.length, 1))
        let offset: Int64 = span.startUnixNanoseconds &- trace.startUnixNanoseconds &- axis.start
        let x: Double = min(max(Double(offset) / whole * 100, 0), 99.5)
        let width: Double = min(max(Double(span.durationNanoseconds) / whole * 100, 0.5), 100 - x)
        let (inside, tone) = tree.summary(of: tree.children[index][...])
        let error: HTML? = span.error.map {
            "<span class='remark bad'>Failed\(if: !$0.isEmpty, ": \($0.headline(200))")</span>"
        }
        return """
            <span><span class='service c\(colour)'>\(span.origin.service.shortened(to: 40))</span> \(span.name.headline(120))
            \(if: row.isOrphan, .badge("parent missing"))\(if: !span.links.isEmpty, .badge("linked", .accent))
            \(if: tree.descendants[index] > 0, "<span class='inside'>\(HTML.badge(inside, tone))</span>")</span>
            <svg class='bar \(span.error == nil ? "c\(colour)" : "bad")' aria-hidden='true'>
            <rect x='\(at: x)%' width='\(at: width)%' height='12' rx='2'/></svg>
            \(HTML.number(Figures.duration(nanoseconds: span.durationNanoseconds)))\(error)
            """
    }

    private mutating func counted(_ html: HTML) -> HTML {
        bytesLeft -= html.text.utf8.count
        return html
    }
}
