import ApusObservability
import ApusTelemetryStore
import Logging

/// The response of `/api/top`.
struct TopReport: Codable, Sendable {
    var routes: [RouteSummary]
    var graph: ServiceGraph
    var processes: [ProcessStatus]
    var store: TelemetryStatistics
}

/// The response of `/api/logs`.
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
    var resource: [String: String]?
    var scope: ScopeReport?

    init(_ line: LogRecord) {
        resource = line.resource.isEmpty ? nil : line.resource.texts
        scope = line.scope.map(ScopeReport.init)
        time = Timestamp.text(unixMilliseconds: line.unixNanoseconds / 1_000_000)
        (level, service, instance) = (line.level.rawValue, line.origin.service, line.origin.instance)
        (logger, message, attributes) = (line.logger, line.message, line.attributes.texts)
        (traceID, spanID) = (line.traceID?.description, line.spanID?.description)
    }
}

struct ScopeReport: Codable, Sendable {
    var name: String
    var version: String
    var attributes: [String: String]

    init(_ scope: TelemetryScope) {
        name = scope.name
        version = scope.version
        attributes = scope.attributes.texts
    }
}

struct SpanReport: Codable, Sendable {
    struct Link: Codable, Sendable {
        var traceID: String
        var spanID: String
        var attributes: [String: String]
    }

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
    var kind: String
    var links: [Link]
    var resource: [String: String]
    var scope: ScopeReport?

    init(_ span: SpanRecord) {
        kind = "\(span.kind)"
        links = span.links.map {
            Link(traceID: "\($0.traceID)", spanID: "\($0.spanID)", attributes: $0.attributes.texts)
        }
        resource = span.resource.texts
        scope = span.scope.map(ScopeReport.init)
        (traceID, spanID, parentSpanID) = ("\(span.traceID)", "\(span.spanID)", span.parentSpanID?.description)
        (service, instance, name) = (span.origin.service, span.origin.instance, span.name)
        time = Timestamp.text(unixMilliseconds: span.startUnixNanoseconds / 1_000_000)
        durationSeconds = Double(span.durationNanoseconds) / 1e9
        (error, isSampled, attributes) = (span.error, span.isSampled, span.attributes.texts)
        events = span.events.map { Event(name: $0.name, attributes: $0.attributes.texts) }
    }
}

/// The response of `/api/traces/:id`.
struct TraceReport: Codable, Sendable {
    struct Row: Codable, Sendable {
        var span: SpanReport
        var depth: Int
        var isOrphan: Bool
        /// The time since the start of the trace.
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
