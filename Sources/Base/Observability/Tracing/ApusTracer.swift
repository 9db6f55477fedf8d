import ApusPrimitives
import Synchronization
package import Tracing

/// The backend of swift-distributed-tracing: `withSpan`, and libraries that use it, join the platform's traces.
///
/// A running `TelemetryExporter` makes it the process's tracer, unless that has another one.
package struct ApusTracer: Tracer {
    struct Entry: InstrumentationContextKey, Equatable {
        typealias Value = Entry

        let span: TraceContext
        /// `TraceContext.current` when the span began. If that has changed since, the newer one is the innermost span.
        let under: TraceContext.SpanID?
    }

    /// While this is false, lookups in the `InstrumentationContext` are skipped.
    static let isUsed = Atomic(false)
    private static let installLock = Locked(())

    package init() {}

    static func bootstrapUnlessTaken() {
        installLock.withLock { _ in
            if InstrumentationSystem.instrument is NoOpInstrument { InstrumentationSystem.bootstrap(ApusTracer()) }
        }
    }

    package func startSpan<Instant: TracerInstant>(
        _ operationName: String, context: @autoclosure () -> InstrumentationContext, ofKind kind: SpanKind,
        at instant: @autoclosure () -> Instant, function: String, file fileID: String, line: UInt
    ) -> ApusSpan {
        Self.isUsed.store(true, ordering: .relaxed)
        var context = context()
        var span = Self.span(in: context)?.child() ?? .root()
        span.origin = span.origin ?? TraceContext.activeOrigin
        context[Entry.self] = Entry(span: span, under: TraceContext.current?.spanID)
        return ApusSpan(operationName, span, in: context, kind: kind, at: instant())
    }

    /// Does nothing: the exporter sends what has ended within its interval.
    package func forceFlush() {}

    package func extract<Carrier, Extract: Extractor>(
        _ carrier: Carrier, into context: inout InstrumentationContext, using extractor: Extract
    ) where Extract.Carrier == Carrier {
        let state = extractor.extract(key: TraceContext.stateHeader, from: carrier)
        guard let parent = extractor.extract(key: TraceContext.parentHeader, from: carrier),
            let span = TraceContext(traceparent: parent, tracestate: state.map { [$0] } ?? [])
        else { return }
        Self.isUsed.store(true, ordering: .relaxed)
        context[Entry.self] = Entry(span: span, under: TraceContext.current?.spanID)
    }

    package func inject<Carrier, Inject: Injector>(
        _ context: InstrumentationContext, into carrier: inout Carrier, using injector: Inject
    ) where Inject.Carrier == Carrier {
        guard let span = Self.span(in: context) else { return }
        injector.inject(span.traceparent, forKey: TraceContext.parentHeader, into: &carrier)
        if let state = span.traceState { injector.inject("\(state)", forKey: TraceContext.stateHeader, into: &carrier) }
    }

    /// Uses an explicitly passed context as it is. The task's own may be older than a span that the platform began.
    private static func span(in context: InstrumentationContext) -> TraceContext? {
        guard let entry = context[Entry.self], entry != InstrumentationContext.current?[Entry.self] else {
            return TraceContext.active
        }
        return entry.span
    }
}

extension TraceContext {
    /// The innermost span of this task: `current`, or one that `withSpan` began within it.
    public static var active: TraceContext? {
        let own = current
        guard ApusTracer.isUsed.load(ordering: .relaxed),
            let entry = InstrumentationContext.current?[ApusTracer.Entry.self], entry.under == own?.spanID
        else { return own }
        return entry.span
    }
}
