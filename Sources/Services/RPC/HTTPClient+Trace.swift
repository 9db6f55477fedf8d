import ApusObservability
package import AsyncHTTPClient
import NIOHTTP1

extension HTTPClient {
    /// Makes `request` carry the current trace. If this client has an `ApusTracer`, the tracer adds the headers itself,
    /// so an existing `traceparent` header is removed instead: a request with two of them is invalid.
    package func passTraceOn(in request: inout HTTPClientRequest) {
        guard !(tracer is ApusTracer) else { return request.headers.remove(name: TraceContext.parentHeader) }
        let span = TraceContext.outgoing ?? .root()
        request.headers.replaceOrAdd(name: TraceContext.parentHeader, value: span.traceparent)
        if let state = span.traceState {
            request.headers.replaceOrAdd(name: TraceContext.stateHeader, value: state.description)
        }
    }
}
