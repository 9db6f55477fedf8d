import ApusObservability
package import AsyncHTTPClient
import NIOHTTP1

extension HTTPClient {
    /// Adds the current trace's headers to `request`, unless the client has an `ApusTracer`. That tracer adds a
    /// `traceparent` header later. A duplicate would be invalid, so any existing `traceparent` is removed.
    package func passTraceOn(in request: inout HTTPClientRequest) {
        guard !(tracer is ApusTracer) else { return request.headers.remove(name: TraceContext.parentHeader) }
        let span = TraceContext.outgoing ?? .root()
        request.headers.replaceOrAdd(name: TraceContext.parentHeader, value: span.traceparent)
        if let state = span.traceState {
            request.headers.replaceOrAdd(name: TraceContext.stateHeader, value: state.description)
        }
    }
}
