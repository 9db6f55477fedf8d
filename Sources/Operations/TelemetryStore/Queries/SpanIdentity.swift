import ApusObservability

/// The fields that are equal when an exporter sends a span again. The IDs alone do not suffice, because in Zipkin's
/// model the client and the server of a call share theirs.
struct SpanIdentity: Hashable {
    private let traceID: TraceContext.TraceID
    private let spanID: TraceContext.SpanID
    private let service: String
    private let startUnixNanoseconds: Int64

    init(_ span: SpanRecord) {
        traceID = span.traceID
        spanID = span.spanID
        service = span.origin.service
        startUnixNanoseconds = span.startUnixNanoseconds
    }
}
