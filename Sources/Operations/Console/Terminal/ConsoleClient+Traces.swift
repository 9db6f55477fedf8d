extension ConsoleClient {
    private static let barWidth = 24
    private static let deepestIndent = 16

    /// The lines of `apus trace ID`: a waterfall, with errors, events and log lines under their spans.
    package func trace(_ id: String, showsAttributes: Bool, format: OutputFormat) async throws -> [String] {
        let trace: TraceReport = try await get("traces/\(id.percentEncoded)")
        switch format {
        case .json: return [try TerminalText.json(trace)]
        case .csv: return Self.csv(trace.rows.map(\.span))
        case .text: return Self.waterfall(trace, showsAttributes: showsAttributes)
        }
    }

    /// The lines of `apus trace` without an ID: the latest spans that match the fields of `/api/spans`.
    package func spans(_ fields: [String: String?], format: OutputFormat) async throws -> [String] {
        let spans: [SpanReport] = try await get("spans", fields)
        switch format {
        case .json: return try spans.map { try TerminalText.json($0) }
        case .csv: return Self.csv(spans)
        case .text:
            let rows = spans.map {
                [
                    $0.time, $0.traceID, $0.service, $0.name, Figures.duration(seconds: $0.durationSeconds),
                    $0.error ?? "-",
                ]
            }
            let head = ["TIME", "TRACE", "SERVICE", "SPAN", "TOOK", "ERROR"]
            return rows.isEmpty ? ["No span matches."] : TerminalText.table([head] + rows, textColumns: 6)
        }
    }

    private static func waterfall(_ trace: TraceReport, showsAttributes: Bool) -> [String] {
        let start =
            trace.rows.first.map { ", \(Figures.duration(seconds: trace.durationSeconds)) from \($0.span.time)" } ?? ""
        var lines = ["Trace \(trace.id)\(start)".visible]
        if trace.rows.isEmpty || trace.rows.contains(where: { !$0.span.isSampled }) {
            lines.append("It was not sampled: only what failed, was slow or was logged is here.")
        }
        if trace.isTruncated { lines.append("It is too large to be shown whole.") }
        lines.append("")
        for row in trace.rows {
            let indent = String(repeating: "  ", count: min(max(row.depth, 0), deepestIndent))
            let took = Figures.duration(seconds: row.span.durationSeconds)
            let lead =
                bar(row, in: trace) + String(repeating: " ", count: max(1, 10 - took.count)) + took + "  " + indent
            let remark = row.isOrphan && row.span.isSampled ? " (its parent is missing)" : ""
            let attributes = showsAttributes ? TerminalText.pairs(row.span.attributes) : ""
            lines.append(lead + "\(row.span.service): \(row.span.name)".visible + attributes + remark)
            var notes: [String] = row.span.error.map { ["FAILED \($0.visible)"] } ?? []
            if showsAttributes, let resource = row.span.resource, !resource.isEmpty {
                notes.append("resource\(TerminalText.pairs(resource))")
            }
            notes += row.span.events.map { "event \($0.name.visible)\(TerminalText.pairs($0.attributes))" }
            for link in row.span.links ?? [] {
                notes.append("link \(link.traceID) \(link.spanID)".visible + TerminalText.pairs(link.attributes))
            }
            notes += row.logs.map {
                "\($0.level.uppercased()) \($0.message)".visible + TerminalText.pairs($0.attributes)
            }
            lines += notes.map { String(repeating: " ", count: lead.count) + "> " + $0 }
        }
        if !trace.rows.isEmpty && !trace.logsWithoutSpan.isEmpty { lines.append("") }
        return lines + trace.logsWithoutSpan.map(\.text)
    }

    private static func bar(_ row: TraceReport.Row, in trace: TraceReport) -> String {
        func column(_ seconds: Double) -> Int {
            Int((min(max(seconds / max(trace.durationSeconds, 1e-9), 0), 1) * Double(barWidth)).rounded())
        }
        let first = min(column(row.offsetSeconds), barWidth - 1)
        let filled = first..<max(column(row.offsetSeconds + row.span.durationSeconds), first + 1)
        return String((0..<barWidth).map { filled.contains($0) ? "█" : "·" })
    }

    private static func csv(_ spans: [SpanReport]) -> [String] {
        let head = [
            "time", "trace_id", "span_id", "parent_span_id", "service", "name", "seconds", "error", "attributes",
        ]
        let rows = spans.map { span -> [String] in
            [
                span.time, span.traceID, span.spanID, span.parentSpanID ?? "", span.service, span.name,
                String(span.durationSeconds), span.error ?? "", String(TerminalText.pairs(span.attributes).dropFirst()),
            ]
        }
        return ([head] + rows).map(TerminalText.csv)
    }
}
