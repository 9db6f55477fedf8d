/// The rate, errors and latency of some calls in a time window.
public struct CallSummary: Hashable, Sendable, Codable {
    public var calls: Double
    /// Those of `calls` that failed: an HTTP status of 500 or more, or the outcome `error`.
    public var errors: Double
    public var callsPerSecond: Double
    /// The median latency, estimated from buckets as `histogram_quantile` does; nil without calls.
    public var p50Seconds: Double?
    public var p99Seconds: Double?

    /// The share of the calls that failed, from 0 to 1.
    public var errorShare: Double { calls > 0 ? errors / calls : 0 }
}

/// The calls of one route of a service.
public struct RouteSummary: Hashable, Sendable, Codable {
    public var service: String
    /// The route as its spans name it: `GET /orders/:id`, `Payment.Charge`. For the gateway, the name of the route.
    public var route: String
    public var calls: CallSummary
}

/// The services, and the calls between them.
public struct ServiceGraph: Hashable, Sendable, Codable {
    public struct Node: Hashable, Sendable, Codable {
        public var name: String
        /// The calls that the service served; all zero if it is only known as a caller or a peer.
        public var calls: CallSummary
    }

    /// The calls as the caller saw them.
    public struct Edge: Hashable, Sendable, Codable {
        public var from: String
        public var to: String
        public var calls: CallSummary
    }

    /// The name of the gateway among the services.
    public static let gateway = "gateway"

    /// The services, sorted by name.
    public var nodes: [Node]
    /// The calls between services, sorted by caller and then by peer.
    public var edges: [Edge]
}

/// A process that sends metrics or is scraped.
public struct ProcessStatus: Hashable, Sendable, Codable {
    public var job: String
    public var instance: String
    public var isUp: Bool
    public var lastHeardUnixNanoseconds: Int64
}
