import ApusPrimitives
package import Tracing

/// A span of `ApusTracer`. Lists among its attributes are kept as text, and URLs without their query.
package final class ApusSpan: Tracing.Span {
    private struct State {
        var name: String
        var attributes = SpanAttributes()
        var events: [SpanEvent] = []
        var links: [SpanRecord.Link] = []
        var error: String?
        var isCancelled = false
        var hasEnded = false
    }

    package let context: InstrumentationContext
    private let trace: TraceContext
    private let kind: SpanKind
    private let start: Int64
    private let state: Locked<State>

    init(
        _ name: String, _ trace: TraceContext, in context: InstrumentationContext, kind: SpanKind,
        at instant: some TracerInstant
    ) {
        (self.context, self.trace, self.kind) = (context, trace, kind)
        start = Int64(clamping: instant.nanosecondsSinceEpoch)
        state = Locked(State(name: name))
    }

    package var operationName: String {
        get { state.withLock { $0.name } }
        set { state.withLock { $0.name = newValue } }
    }

    package var attributes: SpanAttributes {
        get { state.withLock { $0.attributes } }
        set { state.withLock { $0.attributes = newValue } }
    }

    /// True even in a trace that is not sampled, since the span may yet fail.
    package var isRecording: Bool { TelemetryRecorder.isOn && state.withLock { !$0.hasEnded } }

    package func setStatus(_ status: SpanStatus) {
        state.withLock {
            $0.error = status.code == .error && !$0.isCancelled ? status.message ?? $0.error ?? "failed" : nil
        }
    }

    package func addEvent(_ event: SpanEvent) {
        state.withLock { if $0.events.count < RecordLimits.maxEvents { $0.events.append(event) } }
    }

    package func recordError<Instant: TracerInstant>(
        _ error: any Error, attributes: SpanAttributes, at instant: @autoclosure () -> Instant
    ) {
        guard !TraceContext.isCalledOff(error) else { return state.withLock { $0.isCancelled = true } }
        var attributes = attributes
        let message: String = ErrorText.describe(error)
        attributes["exception.type"] = String(describing: type(of: error))
        attributes["exception.message"] = message
        addEvent(SpanEvent(name: "exception", at: instant(), attributes: attributes))
        state.withLock { $0.error = message }
    }

    package func addLink(_ link: SpanLink) {
        guard let other = link.context[ApusTracer.Entry.self]?.span else { return }
        let link = SpanRecord.Link(
            traceID: other.traceID, spanID: other.spanID, attributes: Self.converted(link.attributes))
        state.withLock { if $0.links.count < RecordLimits.maxLinks { $0.links.append(link) } }
    }

    package func end<Instant: TracerInstant>(at instant: @autoclosure () -> Instant) {
        let took = max(0, Int64(clamping: instant().nanosecondsSinceEpoch) - start)
        let last = state.withLock { state in exchange(&state.hasEnded, with: true) ? nil : state }
        guard let last,
            TelemetryRecorder.keeps(isSampled: trace.isSampled, hasFailed: last.error != nil, after: .nanoseconds(took))
        else { return }
        _ = TelemetryRecorder.add {
            let facts = SpanFacts(last.name, recordKind, error: last.error, Self.converted(last.attributes))
            var record = trace.record(facts, nanoseconds: took, since: start)
            record.events = last.events.map {
                SpanRecord.Event(
                    name: $0.name, unixNanoseconds: Int64(clamping: $0.nanosecondsSinceEpoch),
                    attributes: Self.converted($0.attributes))
            }
            record.links = last.links
            return record
        }
    }

    private var recordKind: SpanRecord.Kind {
        switch kind {
        case .server: .server
        case .client: .client
        case .producer: .producer
        case .consumer: .consumer
        case .internal: .internal
        }
    }

    private static func converted(_ attributes: SpanAttributes) -> [TelemetryAttribute] {
        var all: [TelemetryAttribute] = []
        // swift-format-ignore: ReplaceForEachWithForLoop
        attributes.forEach { key, attribute in
            // A query often holds secrets.
            guard key != "url.query", var value = value(of: attribute) else { return }
            if key == "url.full" { value = .string(String(value.description.prefix { $0 != "?" })) }
            all.append(TelemetryAttribute(key, value))
        }
        return all.sorted { $0.key < $1.key }
    }

    private static func value(of attribute: SpanAttribute) -> TelemetryAttribute.Value? {
        switch attribute {
        case .int32(let number): .integer(Int64(number))
        case .int64(let number): .integer(number)
        case .double(let number): .double(number)
        case .bool(let truth): .bool(truth)
        case .string(let text): .string(text)
        case .stringConvertible(let content): .string(content.description)
        case .int32Array(let list): .string("\(list)")
        case .int64Array(let list): .string("\(list)")
        case .doubleArray(let list): .string("\(list)")
        case .boolArray(let list): .string("\(list)")
        case .stringArray(let list): .string("\(list)")
        case .stringConvertibleArray(let list): .string("\(list.map(\.description))")
        default: nil
        }
    }
}
