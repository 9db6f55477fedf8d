import ApusObservability
package import AsyncHTTPClient
import NIOHTTP1

extension HTTPClient {
    /// Adds the task's trace headers, unless the client's `ApusTracer` adds them, since duplicate headers are invalid.
    package func passTraceOn(in request: inout HTTPClientRequest) {
        guard !(tracer is ApusTracer) else { return request.headers.remove(name: TraceContext.parentHeader) }
        let span = TraceContext.outgoing ?? .root()
        request.headers.replaceOrAdd(name: TraceContext.parentHeader, value: span.traceparent)
        if let state = span.traceState {
            request.headers.replaceOrAdd(name: TraceContext.stateHeader, value: state.description)
        }
    }
}
