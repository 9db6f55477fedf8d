package import ApusObservability
import ApusPrimitives
import ApusRuntime

extension TelemetryStore {
    /// The spans and log lines of a trace; nil if there are none.
    ///
    /// - Throws: `CancellationError`.
    package func trace(_ id: TraceContext.TraceID) async throws -> Trace? {
        let (key, most) = (KeyFilter.key(id), Self.maximumResults)
        var spans: [SpanRecord] = []
        var indices: [SpanIdentity: Int] = [:]
        for block in await blocks({ $0.spans }) where spans.count <= most && block.keys.mayContain(key) {
            for (_, span) in try await read(block, where: { (span: SpanRecord) in span.traceID == id }) {
                if let index = indices[SpanIdentity(span)] {
                    spans[index] = span
                } else {
                    indices[SpanIdentity(span)] = spans.count
                    spans.append(span)
                }
            }
        }
        let lines = try await logs(LogQuery(traceID: id, limit: most)).lines
        guard !spans.isEmpty || !lines.isEmpty else { return nil }
        return Trace(
            id: id, spans: Array(spans.prefix(most)), logs: lines,
            isTruncated: spans.count > most || lines.count == most)
    }

    /// The latest spans that match, newest first. Of a span that was sent several times, only the last copy counts.
    ///
    /// - Throws: `CancellationError`.
    package func spans(_ query: SpanQuery) async throws -> [SpanRecord] {
        let words = SearchWords(query.text)
        let all: [RecordBlock] = await blocks { $0.spans }
        let candidates = all.filter { block in
            block.mayHave(service: query.service, in: query.time) && (!query.onlyFailed || block.summary.severity > 0)
                && query.slowerThan.map { .nanoseconds(block.summary.longestNanoseconds) > $0 } ?? true
        }
        return try await latest(query.limit, in: candidates) { block in
            let found = try await read(block, words: words) { (span: SpanRecord) in query.matches(span, words: words) }
            return try await lastCopies(among: found, in: all.drop { $0.start < block.start })
        }
    }

    /// Returns the latest matching lines or, with a cursor, the first that arrived after it, in order of arrival. To
    /// follow the log, pass the cursor of each result: no line is missed or repeated unless it has expired.
    ///
    /// - Throws: `CancellationError`.
    package func logs(_ query: LogQuery, after cursor: LogCursor? = nil) async throws -> LogPage {
        let words = SearchWords(query.text)
        let all = await blocks { $0.logs }
        let end = LogCursor(all.last?.end ?? RecordPosition(segment: 0, byte: 0))
        let candidates = all.filter { block in
            block.mayHave(service: query.service, in: query.time) && block.summary.severity >= query.level.severity
                && query.traceID.map { block.keys.mayContain(KeyFilter.key($0)) } ?? true
        }
        let matches: @Sendable (LogRecord) -> Bool = { query.matches($0, words: words) }
        guard let after = cursor?.position else {
            let lines: [LogRecord] = try await latest(query.limit, in: candidates) { block in
                try await read(block, words: words, where: matches).map(\.record)
            }
            return LogPage(lines: lines.reversed(), cursor: end)
        }
        var lines: [LogRecord] = []
        for block in candidates where block.end > after {
            for (position, line) in try await read(block, after: after, words: words, where: matches) {
                lines.append(line)
                if lines.count >= min(query.limit, Self.maximumResults) {
                    return LogPage(lines: lines, cursor: LogCursor(position))
                }
            }
        }
        return LogPage(lines: lines, cursor: end)
    }

    private func blocks(_ log: @escaping @Sendable (TelemetryFiles) -> RecordLog) async -> [RecordBlock] {
        await reading.perform { self.files.withLock { $0.map { log($0).blocks } ?? [] } }
    }

    /// Leaves out the spans that have a later copy in `blocks`, which need not match the query.
    private func lastCopies(
        among spans: [(end: RecordPosition, record: SpanRecord)], in blocks: ArraySlice<RecordBlock>
    ) async throws -> [SpanRecord] {
        let starts: [Int64] = spans.map(\.record.startUnixNanoseconds)
        guard let earliest = starts.min(), let latest = starts.max() else { return [] }
        let identities: Set<SpanIdentity> = Set(spans.map { SpanIdentity($0.record) })
        var ends: [SpanIdentity: RecordPosition] = [:]
        for block in blocks where block.mayHave(service: nil, in: earliest...latest) {
            let mayHaveCopy: Bool = spans.contains { _, span in
                block.keys.mayContain(KeyFilter.key(span.traceID))
                    && block.mayHave(service: nil, in: span.startUnixNanoseconds...span.startUnixNanoseconds)
            }
            guard mayHaveCopy else { continue }
            for (end, copy) in try await read(
                block, where: { (span: SpanRecord) in identities.contains(SpanIdentity(span)) })
            {
                ends[SpanIdentity(copy)] = end
            }
        }
        return spans.filter { ends[SpanIdentity($0.record)] ?? $0.end == $0.end }.map(\.record)
    }

    /// Records arrive roughly in the order of their times, so after the last blocks most others need not be read.
    private func latest<Record: StoredRecord>(
        _ limit: Int, in blocks: [RecordBlock], matches: (RecordBlock) async throws -> [Record]
    ) async throws -> [Record] {
        let limit = min(limit, Self.maximumResults)
        guard limit > 0 else { return [] }
        var found: [Record] = []
        for block in blocks.reversed()
        where found.count < limit || block.summary.latest > found[limit - 1].unixNanoseconds {
            let more: [Record] = try await matches(block)
            guard !more.isEmpty else { continue }
            found += more.reversed()
            found.sort { $0.unixNanoseconds > $1.unixNanoseconds }
            found.removeLast(max(0, found.count - limit))
        }
        return found
    }

    /// Reads one block at a time, so that a long search can be cancelled and does not block others.
    private func read<Record: StoredRecord>(
        _ block: RecordBlock, after: RecordPosition? = nil, words: SearchWords = SearchWords(""),
        where matches: @escaping @Sendable (Record) -> Bool
    ) async throws -> [(end: RecordPosition, record: Record)] {
        try Task.checkCancellation()
        return await reading.perform {
            var known: (bytes: ArraySlice<UInt8>, context: RecordContext) = ([], RecordContext())
            return block.records().compactMap { end, bytes, context -> (end: RecordPosition, record: Record)? in
                guard after.map({ end > $0 }) ?? true, words.mayBe(in: bytes, or: context) else { return nil }
                var reader = ByteReader(bytes)
                guard var record = try? Record(from: &reader) else { return nil }
                if context.indices != known.bytes.indices {
                    known = (context, (try? RecordContext(context)) ?? RecordContext())
                }
                record.resource = known.context.resource
                record.scope = known.context.scope
                return matches(record) ? (end, record) : nil
            }
        }
    }
}
