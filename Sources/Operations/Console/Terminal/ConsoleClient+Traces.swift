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
                    $0.error?.headline(60) ?? "-",
                ]
            }
            let head = ["TIME", "TRACE", "SERVICE", "SPAN", "DURATION", "ERROR"]
            return rows.isEmpty ? ["No span matches."] : TerminalText.table([head] + rows, textColumns: 6)
        }
    }

    private static func waterfall(_ trace: TraceReport, showsAttributes: Bool) -> [String] {
        let start =
            trace.rows.first.map { ", \(Figures.duration(seconds: trace.durationSeconds)) from \($0.span.time)" } ?? ""
        var lines = ["Trace \(trace.id)\(start)".visible]
        if trace.rows.isEmpty || trace.rows.contains(where: { !$0.span.isSampled }) {
            lines.append("It was not sampled: only failed spans, slow spans and log lines were stored.")
        }
        if trace.isTruncated { lines.append("It is truncated, because it is too large.") }
        lines.append("")
        for row in trace.rows {
            let indent = String(repeating: "  ", count: min(max(row.depth, 0), deepestIndent))
            let took = Figures.duration(seconds: row.span.durationSeconds)
            let lead =
                bar(row, in: trace) + String(repeating: " ", count: max(1, 10 - took.count)) + took + "  " + indent
            let remark = row.isOrphan && row.span.isSampled ? " (its parent is missing)" : ""
            let name: String = "\(row.span.service): \(row.span.name)".visible
            let own: [String] = TerminalText.record(name, showsAttributes ? row.span.attributes : [:], suffix: remark)
            lines.append(lead + own[0])
            lines += (Array(own.dropFirst()) + notes(of: row)).map { String(repeating: " ", count: lead.count) + $0 }
        }
        if !trace.rows.isEmpty && !trace.logsWithoutSpan.isEmpty { lines.append("") }
        lines += trace.logsWithoutSpan.flatMap { $0.text(showsResource: showsAttributes) }
        return showsAttributes ? lines + resources(of: trace) : lines
    }

    private static func notes(of row: TraceReport.Row) -> [String] {
        var lines: [String] = row.span.error.map { TerminalText.record("> FAILED \($0)") } ?? []
        for event in row.span.events { lines += TerminalText.record("> event \(event.name)", event.attributes) }
        for link in row.span.links {
            lines += TerminalText.record("> link \(link.traceID) span \(link.spanID)", link.attributes)
        }
        for log in row.logs {
            lines += TerminalText.record("> \(log.level.uppercased()) \(log.message)", log.attributes)
        }
        return lines
    }

    /// Returns a line for each distinct resource, because all spans of a process share one.
    private static func resources(of trace: TraceReport) -> [String] {
        let lines: [String] = trace.rows.compactMap { row in
            guard !row.span.resource.isEmpty else { return nil }
            return "Resource of \(row.span.service.visible):\(TerminalText.pairs(row.span.resource))"
        }
        return lines.isEmpty ? [] : [""] + Set(lines).sorted()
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
