import ApusCoordination
import ApusHTTP
import ApusObservability
import ApusTraffic
import NIOCore

extension Request {
    /// Creates the gateway's span. Returns nil if the request already has a `traceparent` and telemetry is off.
    func makeSpan() -> NewTrace? {
        guard head.hasTraceparent else { return NewTrace(using: &worker.random) }
        guard TelemetryRecorder.isOn else { return nil }
        let caller = header(TraceContext.parentHeader).flatMap { TraceContext(traceparent: $0) }
        return NewTrace(under: caller, using: &worker.random)
    }

    func endSpan(took: TimeAmount) -> TraceContext? {
        guard TelemetryRecorder.isOn, let forwarding, var span = (exchange?.newTrace ?? makeSpan())?.context,
            // An unsampled span is still recorded if it failed or was slow. Long-lived streams would always look slow,
            // so record a stream only if it is sampled or has failed.
            !isStream || span.isSampled || callStatus >= 500
        else { return nil }
        span.origin = worker.core.origin
        let isKept = span.end(after: .nanoseconds(took.nanoseconds), hasFailed: callStatus >= 500) {
            let head = received ?? head
            var facts = SpanFacts.request(method, route: forwarding.label, path: head.text(head.path), status: status)
            if let grpcStatus, callStatus >= 500 { facts.error = "gRPC status \(grpcStatus)" }
            if let half = worker.core.sidecar {
                facts.kind = half.isOutbound ? .client : .server
                if let identity = peer.mutual?.identity { facts.attributes.append(.init("peer.identity", identity)) }
                guard half.isOutbound else { return facts }
            }
            if let service = forwarding.pool?.plan.name { facts.attributes.append(.init("peer.service", service)) }
            if let id = exchange?.endpoint?.instance.id { facts.attributes.append(.init("peer.instance", id)) }
            facts.attributes.append(.init("apus.attempts", exchange?.state.attempts ?? 0))
            return facts
        }
        return isKept ? span : nil
    }
}
