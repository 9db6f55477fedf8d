/// The rate, errors and latency of some calls in a time window.
package struct CallSummary: Hashable, Sendable, Codable {
    package var calls: Double
    /// Those of `calls` that failed: an HTTP status of 500 or more, or the outcome `error`.
    package var errors: Double
    package var callsPerSecond: Double
    /// The median latency, estimated from buckets as `histogram_quantile` does; nil without calls.
    package var p50Seconds: Double?
    package var p99Seconds: Double?

    /// The share of the calls that failed, from 0 to 1.
    package var errorShare: Double { calls > 0 ? errors / calls : 0 }
}

/// The calls of one route of a service.
package struct RouteSummary: Hashable, Sendable, Codable {
    package var service: String
    /// The route as its spans name it: `GET /orders/:id`, `Payment.Charge`. For the gateway, the name of the route.
    package var route: String
    package var calls: CallSummary
}

/// The services, and the calls between them.
package struct ServiceGraph: Hashable, Sendable, Codable {
    package struct Node: Hashable, Sendable, Codable {
        package var name: String
        /// The calls that the service served; all zero if it is only known as a caller or a peer.
        package var calls: CallSummary
    }

    /// The calls as the caller saw them.
    package struct Edge: Hashable, Sendable, Codable {
        package var from: String
        package var to: String
        package var calls: CallSummary
    }

    /// The name of the gateway among the services.
    package static let gateway = "gateway"

    /// The services, sorted by name.
    package var nodes: [Node]
    /// The calls between services, sorted by caller and then by peer.
    package var edges: [Edge]
}

/// A process that sends metrics or is scraped.
package struct ProcessStatus: Hashable, Sendable, Codable {
    package var job: String
    package var instance: String
    package var isUp: Bool
    package var lastHeardUnixNanoseconds: Int64
}
