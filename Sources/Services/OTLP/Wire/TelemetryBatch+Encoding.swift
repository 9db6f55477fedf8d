public import ApusObservability
import ApusPrimitives
import Logging

// The field numbers are those of opentelemetry-proto 1.x: trace.proto, logs.proto, metrics.proto.
extension TelemetryBatch {
    private struct Resource: Hashable {
        let origin: TelemetryOrigin
        let attributes: [TelemetryAttribute]
    }

    /// Marks a span that was kept without its trace.
    static let sampledKey = "apus.sampled"

    /// The body of an OTLP request with the records of one signal, as protobuf.
    ///
    /// - Parameter resource: attributes for every origin, besides its service and instance.
    public func otlp(_ signal: OTLPSignal, resource: [TelemetryAttribute] = []) -> [UInt8] {
        func write<Record>(
            _ records: [Record], to out: inout ProtobufBuilder, by source: (Record) -> Resource,
            _ scopes: ([Record], inout ProtobufBuilder) -> Void
        ) {
            for group in records.grouped(by: source) {
                let source: Resource = source(group[0])
                out.message(1) { out in
                    out.message(1) { out in
                        out.attribute(1, "service.name", .string(source.origin.service))
                        if !source.origin.instance.isEmpty {
                            out.attribute(1, "service.instance.id", .string(source.origin.instance))
                        }
                        out.attributes(1, source.attributes + resource.filter { source.attributes[key: $0.key] == nil })
                    }
                    scopes(group, &out)
                }
            }
        }
        var out = ProtobufBuilder()
        let own = TelemetryScope(name: OTLPSource.ownScope)
        switch signal {
        case .traces:
            write(spans, to: &out, by: { Resource(origin: $0.origin, attributes: $0.resource) }) { spans, out in
                for spans in spans.grouped(by: \.scope) { out.scope(spans[0].scope ?? own, spans) { $0.write($1) } }
            }
        case .metrics:
            write(metrics, to: &out, by: { Resource(origin: $0.origin, attributes: []) }) { series, out in
                out.scope(own, series.grouped(by: \.name)) { $0.write($1) }
            }
        case .logs:
            func scope(of line: LogRecord) -> TelemetryScope { line.scope ?? TelemetryScope(name: line.logger) }
            write(logs, to: &out, by: { Resource(origin: $0.origin, attributes: $0.resource) }) { lines, out in
                for lines in lines.grouped(by: scope) { out.scope(scope(of: lines[0]), lines) { $0.write($1) } }
            }
        }
        return out.withUnsafeBytes { Array($0) }
    }
}

extension ProtobufBuilder {
    fileprivate mutating func scope<Record>(
        _ scope: TelemetryScope, _ records: [Record], _ write: (inout ProtobufBuilder, Record) -> Void
    ) {
        message(2) { out in
            out.message(1) { out in
                out.string(1, scope.name)
                if !scope.version.isEmpty { out.string(2, scope.version) }
                out.attributes(3, scope.attributes)
            }
            for record in records { out.message(2) { write(&$0, record) } }
        }
    }

    fileprivate mutating func write(_ span: SpanRecord) {
        id(1, span.traceID)
        id(2, span.spanID)
        id(4, span.parentSpanID)
        string(5, span.name)
        varint(6, UInt64(span.kind.rawValue))
        time(7, span.startUnixNanoseconds)
        time(8, span.startUnixNanoseconds &+ span.durationNanoseconds)
        attributes(9, span.attributes)
        if !span.isSampled { attribute(9, TelemetryBatch.sampledKey, .bool(false)) }
        for event in span.events {
            message(11) { out in
                out.time(1, event.unixNanoseconds)
                out.string(2, event.name)
                out.attributes(3, event.attributes)
            }
        }
        for link in span.links {
            message(13) { out in
                out.id(1, link.traceID)
                out.id(2, link.spanID)
                out.attributes(4, link.attributes)
            }
        }
        guard let error = span.error else { return }
        message(15) { status in
            status.string(2, error)
            status.varint(3, 2)
        }
    }

    fileprivate mutating func write(_ line: LogRecord) {
        time(1, line.unixNanoseconds)
        varint(2, line.level.severity)
        string(3, line.level.rawValue)
        message(5) { $0.string(1, line.message) }
        attributes(6, line.attributes)
        id(9, line.traceID)
        id(10, line.spanID)
    }

    fileprivate mutating func write(_ series: [MetricRecord]) {
        string(1, series[0].name)
        string(2, series[0].help)
        let kind =
            switch series[0].value {
            case .gauge: series[0].isDelta ? 7 : 5
            case .counter: 7
            case .histogram: 9
            }
        message(kind) { out in
            for one in series { out.message(1) { $0.write(point: one) } }
            if kind != 5 { out.varint(2, series[0].isDelta ? 1 : 2) }
            if case .counter = series[0].value { out.varint(3, 1) }
        }
    }

    private mutating func write(point: MetricRecord) {
        time(2, point.startUnixNanoseconds)
        time(3, point.unixNanoseconds)
        switch point.value {
        case .counter(let value), .gauge(let value):
            fixed64(4, value.bitPattern)
            if point.isStale { varint(8, 1) }
            for label in point.labels { attribute(7, label.name, .string(label.value)) }
        case .histogram(let bounds, let counts, let sum):
            fixed64(4, counts.reduce(0, &+))
            fixed64(5, sum.bitPattern)
            packed(6, counts)
            packed(7, bounds.map(\.bitPattern))
            for exemplar in point.exemplars {
                message(8) { out in
                    out.time(2, exemplar.unixNanoseconds)
                    out.fixed64(3, exemplar.value.bitPattern)
                    out.id(4, exemplar.spanID)
                    out.id(5, exemplar.traceID)
                }
            }
            if point.isStale { varint(10, 1) }
            for label in point.labels { attribute(9, label.name, .string(label.value)) }
        }
    }
}

extension Logger.Level {
    var severity: UInt64 {
        switch self {
        case .trace: 1
        case .debug: 5
        case .info: 9
        case .notice: 10
        case .warning: 13
        case .error: 17
        case .critical: 21
        }
    }
}

extension Array {
    /// Groups the elements, in the order in which their keys first occur.
    fileprivate func grouped<Key: Hashable>(by key: (Element) -> Key) -> [[Element]] {
        var (groups, indices) = ([[Element]](), [Key: Int]())
        for element in self {
            let key = key(element)
            if let index = indices[key] {
                groups[index].append(element)
            } else {
                indices[key] = groups.count
                groups.append([element])
            }
        }
        return groups
    }
}
