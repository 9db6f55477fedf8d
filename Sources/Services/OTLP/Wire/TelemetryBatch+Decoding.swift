public import ApusObservability
import Logging

extension TelemetryBatch {
    /// Of one request.
    public static let maxRecords = 65_536

    /// Reads the body of an OTLP request of any sender.
    ///
    /// Of a resource, `service.name` and `service.instance.id` are kept. Metrics get the names that Prometheus would give
    /// them. Delta metrics, exponential histograms, summaries and spans without ids count as `unsupported`.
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
        try OTLPMessage(bytes, encoding).each((1, "resource\(kind)")) { group in
            let facts = try group.message((1, "resource"))?.attributes(1) ?? []
            let origin = TelemetryOrigin(
                service: MetricName.value(facts[key: "service.name"]?.description ?? "unknown_service"),
                instance: MetricName.value(facts[key: "service.instance.id"]?.description ?? ""))
            try group.each((2, "scope\(kind)")) { scope in
                let name = MetricName.value(try scope.message((1, "scope"))?.string((1, "name")) ?? "")
                try scope.each((2, list)) { record in
                    try checkRoom()
                    switch signal {
                    case .traces: try add(span: record, of: origin)
                    case .metrics: try add(metric: record, of: origin)
                    case .logs: try add(line: record, of: origin, logger: name)
                    }
                }
            }
        }
    }

    func checkRoom() throws {
        guard count < Self.maxRecords else { throw OTLPError("a request may have \(Self.maxRecords) records") }
    }

    private mutating func add(span: OTLPMessage, of origin: TelemetryOrigin) throws {
        guard let trace = try span.traceID(1), let id = try span.spanID((2, "spanId")) else { return unsupported += 1 }
        let (start, end) = (try span.time((7, "startTimeUnixNano")), try span.time((8, "endTimeUnixNano")))
        let (status, attributes) = (try span.message((15, "status")), try span.attributes(9))
        var record = SpanRecord(
            origin: origin, traceID: trace, spanID: id, parentSpanID: try span.spanID((4, "parentSpanId")),
            name: try span.string((5, "name")) ?? "",
            kind: SpanRecord.Kind(rawValue: UInt8(clamping: try span.integer((6, "kind")) ?? 0)) ?? .internal,
            startUnixNanoseconds: start, durationNanoseconds: max(0, end - start),
            isSampled: attributes[key: Self.sampledKey] != .bool(false),
            attributes: attributes.filter { $0.key != Self.sampledKey })
        if let status, try status.integer((3, "code")) == 2 {
            record.error = try status.string((2, "message")) ?? "failed"
        }
        try span.each((11, "events")) { event in
            guard record.events.count < RecordLimits.maxEvents else { return }
            record.events.append(
                SpanRecord.Event(
                    name: try event.string((2, "name")) ?? "", unixNanoseconds: try event.time((1, "timeUnixNano")),
                    attributes: try event.attributes(3)))
        }
        spans.append(record.bounded)
    }

    private mutating func add(line: OTLPMessage, of origin: TelemetryOrigin, logger: String) throws {
        let (time, observed) = (try line.time((1, "timeUnixNano")), try line.time((11, "observedTimeUnixNano")))
        let severity = try line.integer((2, "severityNumber")) ?? 0
        let record = LogRecord(
            origin: origin, unixNanoseconds: [time, observed].first { $0 > 0 } ?? Timestamp.unixNanoseconds,
            level: Logger.Level.allCases.last { $0.severity <= severity } ?? .info, logger: logger,
            message: try line.message((5, "body"))?.anyValue().description ?? "", traceID: try line.traceID(9),
            spanID: try line.spanID((10, "spanId")), attributes: try line.attributes(6))
        logs.append(record.bounded)
    }
}

extension OTLPMessage {
    /// Of lists and maps within each other, in an attribute.
    private static let maxDepth = 4

    func traceID(_ number: Int) throws -> TraceContext.TraceID? {
        try id((number, "traceId"), halves: 2).flatMap { TraceContext.TraceID(high: $0[0], low: $0[1]) }
    }

    func spanID(_ field: Field) throws -> TraceContext.SpanID? {
        try id(field, halves: 1).flatMap { TraceContext.SpanID($0[0]) }
    }

    func attributes(_ number: Int, named name: String = "attributes", depth: Int = 0) throws -> [TelemetryAttribute] {
        var all: [TelemetryAttribute] = []
        try each((number, name)) { pair in
            guard all.count <= RecordLimits.maxAttributes, let key = try pair.string((1, "key")), !key.isEmpty else {
                return
            }
            let value = try pair.message((2, "value"))?.anyValue(depth: depth)
            all.append(TelemetryAttribute(key, value ?? .string("")))
        }
        return all
    }

    /// Lists and maps become text.
    fileprivate func anyValue(depth: Int = 0) throws -> TelemetryAttribute.Value {
        if let text = try string((1, "stringValue")) { return .string(text) }
        if let truth = try integer((2, "boolValue")) { return .bool(truth != 0) }
        if let bits = try integer((3, "intValue")) { return .integer(Int64(bitPattern: bits)) }
        if let number = try double((4, "doubleValue")) { return .double(number) }
        guard depth < Self.maxDepth else { return .string("…") }
        if let list = try message((5, "arrayValue")) {
            var texts: [String] = []
            try list.each((1, "values")) { element in
                if texts.count < RecordLimits.maxAttributes {
                    texts.append("\(try element.anyValue(depth: depth + 1))")
                }
            }
            return .string("[\(texts.joined(separator: ", "))]")
        }
        guard let pairs = try message((6, "kvlistValue"))?.attributes(1, named: "values", depth: depth + 1) else {
            return .string("")
        }
        return .string("{\(pairs.map { "\($0.key): \($0.value)" }.joined(separator: ", "))}")
    }
}
