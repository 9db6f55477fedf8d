import ApusObservability
import ApusPrimitives

/// An in-memory cache of the tracing span that started each saga, so that a resumed saga continues the same trace. A
/// saga that is not in the cache starts a new trace. To find all traces of a saga, search for the saga's ID, which is a
/// span attribute.
struct SagaTraces: Sendable {
    /// The number of spans per generation. New spans go into the `young` generation. When that is full, it becomes
    /// the `old` generation, and the previous `old` is dropped.
    private static let capacity = 16_384

    private let known = Locked((young: [String: TraceContext](), old: [String: TraceContext]()))

    static var active: TraceContext? { TelemetryRecorder.isOn ? TraceContext.active : nil }

    /// Stores the span that started the saga `id`. Returns false if `span` is nil or the saga already has a span.
    @discardableResult
    func remember(_ id: String, startedIn span: TraceContext?) -> Bool {
        guard let span else { return false }
        return known.withLock { known in
            guard known.young[id] == nil, known.old[id] == nil else { return false }
            if known.young.count >= Self.capacity { known = ([:], known.young) }
            known.young[id] = span
            return true
        }
    }

    func forget(_ id: String) {
        guard TelemetryRecorder.isOn else { return }
        known.withLock { ($0.young[id], $0.old[id]) = (nil, nil) }
    }

    func span(of id: String) -> TraceContext {
        if let start = known.withLock({ $0.young[id] ?? $0.old[id] }) { return start.child() }
        return .root()
    }
}
