public import ApusObservability
import Logging

extension TelemetryBatch {
    /// The maximum number of records in one request.
    package static let maxRecords = 65_536

    /// Reads the body of an OTLP request of any sender.
    ///
    /// Metrics get the names and the series that Prometheus would give them, including `target_info`. Invalid records,
    /// such as spans without IDs, are counted in `unsupported`.
    ///
    /// - Throws: `OTLPError`.
    public init(otlp bytes: [UInt8], signal: OTLPSignal, encoding: OTLPEncoding = .protobuf) throws {
        self.init()
        let (kind, list) =
            switch signal {
            case .traces: ("Spans", "spans")
            case .metrics: ("Metrics", "metrics")
            case .logs: ("Logs", "logRecords")
            }
        let request = try OTLPMessage(bytes, encoding)
        if case .json(let members) = request, !members.isEmpty, members["resource\(kind)"] == nil {
            throw OTLPError("a request to \(signal.path) must have resource\(kind)")
        }
        try request.each((1, "resource\(kind)")) { group in
            var source = try OTLPSource(resource: group.message((1, "resource")))
            if source.isTruncated { truncated += 1 }
            let firstMetric: Int = metrics.count
            var scopeOfMetric: [String: TelemetryScope] = [:]
            try group.each((2, "scope\(kind)")) { records in
                let message: OTLPMessage? = try records.message((1, "scope"))
                let scope = try TelemetryScope(
                    name: message?.string((1, "name")) ?? "", version: message?.string((2, "version")) ?? "",
                    attributes: message?.attributes(3) ?? [])
                source.scope = scope.bounded
                if source.scope != scope { truncated += 1 }
                try records.each((2, list)) { record in
                    try checkRoom()
                    switch signal {
                    case .traces: try add(span: record, of: source)
                    case .metrics: try add(metric: record, of: source, scopeOfMetric: &scopeOfMetric)
                    case .logs: try add(line: record, of: source)
                    }
                }
            }
            addTargetInfo(of: source, forMetricsFrom: firstMetric)
        }
    }

    func checkRoom() throws {
        guard count < Self.maxRecords else { throw OTLPError("a request may have at most \(Self.maxRecords) records") }
    }

    private mutating func add(span: OTLPMessage, of source: OTLPSource) throws {
        guard let trace = try span.traceID(1), let id = try span.spanID((2, "spanId")) else { return unsupported += 1 }
        let (start, end) = (try span.time((7, "startTimeUnixNano")), try span.time((8, "endTimeUnixNano")))
        let (status, attributes) = (try span.message((15, "status")), try span.attributes(9))
        var record = SpanRecord(
            origin: source.origin, traceID: trace, spanID: id, parentSpanID: try span.spanID((4, "parentSpanId")),
            name: try span.string((5, "name")) ?? "",
            kind: SpanRecord.Kind(rawValue: UInt8(clamping: try span.integer((6, "kind")) ?? 0)) ?? .internal,
            startUnixNanoseconds: start, durationNanoseconds: max(0, end - start),
            isSampled: attributes[key: Self.sampledKey] != .bool(false),
            attributes: attributes.filter { $0.key != Self.sampledKey })
        record.resource = source.resource
        record.scope = source.isForeign ? source.scope : nil
        if let status, try status.integer((3, "code")) == 2 {
            record.error = try status.string((2, "message")) ?? "failed"
        }
        if let state = try span.string((3, "traceState")), !state.isEmpty {
            record.attributes.append(TelemetryAttribute("w3c.tracestate", state))
        }
        let dropped: [TelemetryAttribute?] = try [
            span.dropped((10, "droppedAttributesCount"), as: "otel.dropped_attributes_count"),
            span.dropped((12, "droppedEventsCount"), as: "otel.dropped_events_count"),
            span.dropped((14, "droppedLinksCount"), as: "otel.dropped_links_count"),
        ]
        record.attributes.insert(contentsOf: dropped.compactMap(\.self), at: 0)
        if end == 0 { record.attributes.insert(TelemetryAttribute(SpanRecord.inProgressKey, .bool(true)), at: 0) }
        // Each list keeps one element beyond its limit, so that `bounded` detects the truncation.
        try span.each((11, "events")) { event in
            if record.events.count > RecordLimits.maxEvents { record.events.removeFirst() }
            record.events.append(
                SpanRecord.Event(
                    name: try event.string((2, "name")) ?? "", unixNanoseconds: try event.time((1, "timeUnixNano")),
                    attributes: try event.attributes(3)))
        }
        var hasLostLink = false
        try span.each((13, "links")) { link in
            guard record.links.count <= RecordLimits.maxLinks, let trace = try link.traceID(1),
                let id = try link.spanID((2, "spanId"))
            else { return hasLostLink = true }
            record.links.append(SpanRecord.Link(traceID: trace, spanID: id, attributes: try link.attributes(4)))
        }
        spans.append(record.bounded)
        if hasLostLink || spans.last != record { truncated += 1 }
    }

    private mutating func add(line: OTLPMessage, of source: OTLPSource) throws {
        let (time, observed) = (try line.time((1, "timeUnixNano")), try line.time((11, "observedTimeUnixNano")))
        let severity = try line.integer((2, "severityNumber")) ?? 0
        let level: Logger.Level? =
            try Logger.Level.allCases.last { $0.severity <= severity }
            ?? line.string((3, "severityText")).flatMap(Logger.Level.init(severityText:))
        let event: String = try line.string((12, "eventName")) ?? ""
        let body: String = try line.message((5, "body"))?.anyValue().description ?? ""
        var record = LogRecord(
            origin: source.origin, unixNanoseconds: [time, observed].first { $0 > 0 } ?? Timestamp.unixNanoseconds,
            level: level ?? .info, logger: source.scope.name, message: body.isEmpty ? event : body,
            traceID: try line.traceID(9), spanID: try line.spanID((10, "spanId")), attributes: try line.attributes(6))
        record.resource = source.resource
        if !source.scope.version.isEmpty || !source.scope.attributes.isEmpty { record.scope = source.scope }
        if !event.isEmpty { record.attributes.insert(TelemetryAttribute("event.name", event), at: 0) }
        if let dropped = try line.dropped((7, "droppedAttributesCount"), as: "otel.dropped_attributes_count") {
            record.attributes.insert(dropped, at: 0)
        }
        logs.append(record.bounded)
        if logs.last != record { truncated += 1 }
    }
}

extension Logger.Level {
    /// Parses the severity of a record without a severity number, such as one that a collector read from a log file.
    fileprivate init?(severityText text: String) {
        let synonyms: [String: Self] = [
            "warn": .warning, "err": .error, "severe": .error, "fatal": .critical, "crit": .critical,
            "panic": .critical,
        ]
        let word: String = text.lowercased()
        guard let level = Self(rawValue: word) ?? synonyms[word] else { return nil }
        self = level
    }
}

extension OTLPMessage {
    /// The maximum nesting of lists and maps in an attribute or the body of a log record.
    private static let maxDepth = 8

    func traceID(_ number: Int) throws -> TraceContext.TraceID? {
        try id((number, "traceId"), halves: 2).flatMap { TraceContext.TraceID(high: $0[0], low: $0[1]) }
    }

    func spanID(_ field: Field) throws -> TraceContext.SpanID? {
        try id(field, halves: 1).flatMap { TraceContext.SpanID($0[0]) }
    }

    /// Returns an attribute with the number of items that the sender dropped, or nil if it dropped none.
    fileprivate func dropped(_ field: Field, as key: String) throws -> TelemetryAttribute? {
        guard let count = try integer(field), count > 0 else { return nil }
        return TelemetryAttribute(key, Int(clamping: count))
    }

    /// Reads at most `RecordLimits.maxAttributes + 1` attributes.
    func attributes(_ number: Int, named name: String = "attributes", depth: Int = 0) throws -> [TelemetryAttribute] {
        var all: [TelemetryAttribute] = []
        try each((number, name)) { pair in
            if all.count <= RecordLimits.maxAttributes, let one = try pair.attribute(depth: depth) { all.append(one) }
        }
        return all
    }

    /// Reads a `KeyValue`. Returns nil if it has no key.
    func attribute(depth: Int) throws -> TelemetryAttribute? {
        guard let key = try string((1, "key")), !key.isEmpty else { return nil }
        return TelemetryAttribute(key, try message((2, "value"))?.anyValue(depth: depth) ?? .string(""))
    }

    /// Lists, maps and bytes become text, with `…` where they are too long or too deep.
    fileprivate func anyValue(depth: Int = 0) throws -> TelemetryAttribute.Value {
        if let text = try string((1, "stringValue")) { return .string(text) }
        if let truth = try integer((2, "boolValue")) { return .bool(truth != 0) }
        if let bits = try integer((3, "intValue")) { return .integer(Int64(bitPattern: bits)) }
        if let number = try double((4, "doubleValue")) { return .double(number) }
        if let text = try base64((7, "bytesValue")) { return .string(text) }
        guard depth < Self.maxDepth else { return .string("…") }
        var (texts, brackets) = ([String](), ("[", "]"))
        if let list = try message((5, "arrayValue")) {
            try list.each((1, "values")) { element in
                if texts.count <= RecordLimits.maxAttributes {
                    texts.append("\(try element.anyValue(depth: depth + 1))")
                }
            }
        } else if let pairs = try message((6, "kvlistValue"))?.attributes(1, named: "values", depth: depth + 1) {
            texts = pairs.map { "\($0.key): \($0.value)" }
            brackets = ("{", "}")
        } else {
            return .string("")
        }
        if texts.count > RecordLimits.maxAttributes { texts[texts.count - 1] = "…" }
        return .string(brackets.0 + texts.joined(separator: ", ") + brackets.1)
    }
}
