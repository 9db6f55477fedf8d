import ApusObservability
package import AsyncHTTPClient
import NIOHTTP1

extension HTTPClient {
    /// Makes `request` part of the task's trace. A client with our tracer does so itself, and a second header would void both.
    package func passTraceOn(in request: inout HTTPClientRequest) {
        guard !(tracer is ApusTracer) else { return request.headers.remove(name: TraceContext.parentHeader) }
        let span = TraceContext.outgoing ?? .root()
        request.headers.replaceOrAdd(name: TraceContext.parentHeader, value: span.traceparent)
        if let state = span.traceState {
            request.headers.replaceOrAdd(name: TraceContext.stateHeader, value: state.description)
        }
    }
}
