/// An active health check. The gateway probes each endpoint of a service, and sends requests only to those that pass.
///
/// A probe connects as a request would, with the same TLS settings or mesh identity. The first result decides an
/// endpoint's health; after that, the thresholds apply. A gateway rejects invalid values with a `GatewayError`.
public struct UpstreamHealthCheck: Hashable, Sendable {
    /// The protocol of a health check.
    public enum Probe: Hashable, Sendable {
        /// Sends `GET` for a path that starts with `/` and may have a query. Redirects are not followed.
        case http(path: String)
        /// Opens a connection, and completes the TLS handshake if the service uses TLS.
        case tcp
        /// Calls `grpc.health.v1.Health/Check` and expects `SERVING`. An empty name asks about the whole server.
        case grpc(service: String)
    }

    /// The protocol of the probe, with the path or service that it requests.
    public var probe: Probe
    /// The statuses with which an HTTP probe passes, within 200...599.
    public var expectedStatuses: [ClosedRange<Int>] = [200...399]
    /// The `Host` header. Nil sends the TLS server name if there is one, and otherwise the endpoint's host and port.
    public var host: String?
    /// Additional request headers.
    public var headers: [String: String] = [:]
    /// The port to probe, 1 to 65535. Nil probes the port that gets the requests.
    public var port: Int?
    /// The time from the end of one probe to the start of the next, at least 10 ms. Up to a tenth is added at random.
    public var interval: Duration = .seconds(5)
    /// The maximum time for one probe, including the connection, at least 10 ms.
    public var timeout: Duration = .seconds(2)
    /// The number of consecutive failures that make a healthy endpoint unhealthy, at least 1.
    public var unhealthyThreshold: Int = 3
    /// The number of consecutive passes that make an unhealthy endpoint healthy, at least 1.
    public var healthyThreshold: Int = 2
    /// Whether requests go to all endpoints while every one of them is unhealthy. Otherwise they get 503.
    public var failsOpen: Bool = false

    /// Creates a check with the default timing and thresholds.
    public init(_ probe: Probe) {
        self.probe = probe
    }
}
