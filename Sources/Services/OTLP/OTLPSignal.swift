/// One of the three kinds of telemetry that OTLP carries (opentelemetry.io/docs/specs/otlp).
public enum OTLPSignal: String, CaseIterable, Sendable {
    case traces, metrics, logs

    /// The path for OTLP over HTTP, such as `/v1/traces`.
    public var path: String { "/v1/\(rawValue)" }

    var grpcService: String {
        switch self {
        case .traces: "opentelemetry.proto.collector.trace.v1.TraceService"
        case .metrics: "opentelemetry.proto.collector.metrics.v1.MetricsService"
        case .logs: "opentelemetry.proto.collector.logs.v1.LogsService"
        }
    }
}

/// The encoding of the body of an OTLP request.
public enum OTLPEncoding: Sendable {
    case protobuf, json
}

/// A request that is not OTLP, or too large.
public struct OTLPError: Error, Hashable, CustomStringConvertible {
    public let description: String

    init(_ description: String) {
        self.description = description
    }
}
