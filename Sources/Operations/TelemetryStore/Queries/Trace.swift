package import ApusObservability

/// The stored spans and log lines of one trace, as a tree in waterfall order.
package struct Trace: Sendable {
    package struct Row: Sendable {
        package let span: SpanRecord
        /// The depth in the tree, which is 0 for a root.
        package let depth: Int
        /// Whether it is shown as a root because its parent is missing, or is its own descendant.
        package let isOrphan: Bool
        /// The lines written in this span, oldest first.
        package let logs: [LogRecord]
    }

    package let id: TraceContext.TraceID
    /// One row for each span, in depth-first order, with siblings sorted by their start.
    package let rows: [Row]
    /// All lines of the trace, oldest first.
    package let logs: [LogRecord]
    /// Those of `logs` whose span is missing.
    package let logsWithoutSpan: [LogRecord]
    /// The start of the earliest span, or the time of the earliest line if there is no span.
    package let startUnixNanoseconds: Int64
    /// The time from the start of the trace to the end of its last span.
    package let durationNanoseconds: Int64
    /// Whether the trace has more spans or lines than `TelemetryStore.maximumResults`.
    package let isTruncated: Bool

    /// If two spans have the same ID, as after a repeated export, the last is used.
    package init(id: TraceContext.TraceID, spans: [SpanRecord], logs: [LogRecord], isTruncated: Bool = false) {
        var known = Set<TraceContext.SpanID>()
        let spans = spans.reversed().filter { known.insert($0.spanID).inserted }.reversed()
            .sorted { $0.startUnixNanoseconds < $1.startUnixNanoseconds }
        (self.id, self.isTruncated) = (id, isTruncated)
        self.logs = logs.sorted { $0.unixNanoseconds < $1.unixNanoseconds }
        logsWithoutSpan = self.logs.filter { !($0.spanID.map(known.contains) ?? false) }
        rows = Self.rows(spans, known: known, logs: Dictionary(grouping: self.logs, by: \.spanID))
        let start = spans.first?.startUnixNanoseconds ?? self.logs.first?.unixNanoseconds ?? 0
        startUnixNanoseconds = start
        durationNanoseconds = spans.map { $0.startUnixNanoseconds &- start &+ $0.durationNanoseconds }.max() ?? 0
    }

    /// Returns the indices of the rows that match a `SpanQuery.text`. Its words also match services, span IDs and resources.
    package func rowIndices(matching text: String) -> [Int] {
        let words = SearchWords(text)
        return rows.indices.filter { index in
            let span: SpanRecord = rows[index].span
            return words.areAll(
                in: [span.origin.service, span.name, span.error ?? "", span.spanID.description],
                attributes: span.attributes + span.events.flatMap(\.attributes) + span.resource, resource: [])
        }
    }

    private static func rows(
        _ spans: [SpanRecord], known: Set<TraceContext.SpanID>, logs: [TraceContext.SpanID?: [LogRecord]]
    ) -> [Row] {
        let children = Dictionary(grouping: spans, by: \.parentSpanID)
        let roots = spans.filter { !($0.parentSpanID.map(known.contains) ?? false) }
        var (rows, placed) = ([Row](), Set<TraceContext.SpanID>())
        // Spans that no root reaches belong to a cycle or lie below one. The earliest of them becomes a root.
        for root in roots + spans {
            var stack = [(span: root, depth: 0)]
            while let (span, depth) = stack.popLast() {
                guard placed.insert(span.spanID).inserted else { continue }
                let isOrphan = depth == 0 && span.parentSpanID != nil
                rows.append(Row(span: span, depth: depth, isOrphan: isOrphan, logs: logs[span.spanID] ?? []))
                stack += (children[span.spanID] ?? []).reversed().map { ($0, depth + 1) }
            }
        }
        return rows
    }
}
