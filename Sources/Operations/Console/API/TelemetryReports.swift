import ApusObservability
import ApusTelemetryStore
import Logging

/// The answer of `/api/top`.
struct TopReport: Codable, Sendable {
    var routes: [RouteSummary]
    var graph: ServiceGraph
    var processes: [ProcessStatus]
    var store: TelemetryStatistics
}

/// The answer of `/api/logs`.
struct LogReport: Codable, Sendable {
    var lines: [LineReport]
    var cursor: String
}

struct LineReport: Codable, Sendable {
    var time: String
    var level: String
    var service: String
    var instance: String
    var logger: String
    var message: String
    var traceID: String?
    var spanID: String?
    var attributes: [String: String]

    init(_ line: LogRecord) {
        time = Timestamp.text(unixMilliseconds: line.unixNanoseconds / 1_000_000)
        (level, service, instance) = (line.level.rawValue, line.origin.service, line.origin.instance)
        (logger, message, attributes) = (line.logger, line.message, line.attributes.texts)
        (traceID, spanID) = (line.traceID?.description, line.spanID?.description)
    }
}

struct SpanReport: Codable, Sendable {
    struct Event: Codable, Sendable {
        var name: String
        var attributes: [String: String]
    }

    var traceID: String
    var spanID: String
    var parentSpanID: String?
    var service: String
    var instance: String
    var name: String
    var time: String
    var durationSeconds: Double
    var error: String?
    var isSampled: Bool
    var attributes: [String: String]
    var events: [Event]

    init(_ span: SpanRecord) {
        (traceID, spanID, parentSpanID) = ("\(span.traceID)", "\(span.spanID)", span.parentSpanID?.description)
        (service, instance, name) = (span.origin.service, span.origin.instance, span.name)
        time = Timestamp.text(unixMilliseconds: span.startUnixNanoseconds / 1_000_000)
        durationSeconds = Double(span.durationNanoseconds) / 1e9
        (error, isSampled, attributes) = (span.error, span.isSampled, span.attributes.texts)
        events = span.events.map { Event(name: $0.name, attributes: $0.attributes.texts) }
    }
}

/// The answer of `/api/traces/:id`.
struct TraceReport: Codable, Sendable {
    struct Row: Codable, Sendable {
        var span: SpanReport
        var depth: Int
        var isOrphan: Bool
        /// From the start of the trace.
        var offsetSeconds: Double
        var logs: [LineReport]
    }

    var id: String
    var durationSeconds: Double
    var isTruncated: Bool
    var rows: [Row]
    var logsWithoutSpan: [LineReport]

    init(_ trace: Trace) {
        (id, durationSeconds, isTruncated) = ("\(trace.id)", Double(trace.durationNanoseconds) / 1e9, trace.isTruncated)
        rows = trace.rows.map {
            Row(
                span: SpanReport($0.span), depth: $0.depth, isOrphan: $0.isOrphan,
                offsetSeconds: Double($0.span.startUnixNanoseconds - trace.startUnixNanoseconds) / 1e9,
                logs: $0.logs.map(LineReport.init))
        }
        logsWithoutSpan = trace.logsWithoutSpan.map(LineReport.init)
    }
}

extension [TelemetryAttribute] {
    fileprivate var texts: [String: String] { Dictionary(map { ($0.key, "\($0.value)") }) { first, _ in first } }
}
