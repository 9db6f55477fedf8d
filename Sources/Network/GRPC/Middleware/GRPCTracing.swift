import ApusObservability

/// Propagates W3C Trace Context, and records a span for each call. On a server, it continues the caller's trace, which
/// handlers find in `TraceContext.current` and `GRPCRequestHead.trace`. On a client, each call's span is a child of the
/// current span (`TraceContext.active`). Calls that a handler makes therefore belong to the same trace.
public struct GRPCTracing: GRPCServerMiddleware, GRPCClientInterceptor {
    /// Propagates the trace without recording spans, for calls that `ServiceHost` or `ServiceClient` already records.
    package static let carrying = GRPCTracing(records: false) { _ in true }

    private let records: Bool
    private let isWanted: @Sendable (_ path: String) -> Bool

    public init() {
        self.init(records: true) { _ in true }
    }

    private init(records: Bool, _ isWanted: @escaping @Sendable (String) -> Bool) {
        (self.records, self.isWanted) = (records, isWanted)
    }

    /// Returns a tracer that is active only while `TelemetryRecorder` is on.
    ///
    /// - Parameter waiting: the long-lived methods to leave untraced, each given as a path suffix such as "/Watch".
    package static func whileRecording(except waiting: [String]) -> GRPCTracing {
        GRPCTracing(records: true) { TelemetryRecorder.isOn && !waiting.contains(where: $0.hasSuffix) }
    }

    public func began(_ head: inout GRPCRequestHead) throws {
        guard isWanted(head.path) else { return }
        guard head.headers.contains(.traceparent) else { return head.trace = .root() }
        head.trace = TraceContext.received(
            traceparent: head.metadata.texts(named: TraceContext.parentHeader),
            tracestate: head.metadata.texts(named: TraceContext.stateHeader))
    }

    public func began(_ head: inout GRPCCallHead) throws {
        guard isWanted(head.path), let trace = records ? TraceContext.active?.child() : TraceContext.outgoing else {
            return
        }
        head.trace = trace
        head.metadata.removeAll(named: TraceContext.parentHeader)
        head.metadata.removeAll(named: TraceContext.stateHeader)
        head.metadata.add(trace.traceparent, for: TraceContext.parentHeader)
        if let state = trace.traceState { head.metadata.add("\(state)", for: TraceContext.stateHeader) }
    }

    public func ended(_ head: GRPCRequestHead, _ outcome: GRPCOutcome) {
        end(head.trace, head.isKnown ? head.path : "unknown", .server, outcome)
    }

    public func ended(_ head: GRPCCallHead, _ outcome: GRPCOutcome) {
        end(
            head.trace ?? (records && TelemetryRecorder.isOn && isWanted(head.path) ? .single() : nil), head.path,
            .client, outcome)
    }

    /// The codes that mark a span as failed. The others are ordinary responses, like an HTTP 404.
    private static let faults: Set<GRPCCode> = [
        .unknown, .deadlineExceeded, .unimplemented, .internalError, .unavailable, .dataLoss,
    ]

    private func end(_ span: TraceContext?, _ method: String, _ kind: SpanRecord.Kind, _ outcome: GRPCOutcome) {
        guard records, let span else { return }
        let hasFailed = outcome.code != .ok && Self.faults.contains(outcome.code)
        span.end(after: outcome.duration, hasFailed: hasFailed) {
            SpanFacts(
                method, kind, error: hasFailed ? outcome.error?.description : nil,
                [.init("rpc.system", "grpc"), .init("rpc.grpc.status_code", Int(outcome.code.rawValue))])
        }
    }
}
