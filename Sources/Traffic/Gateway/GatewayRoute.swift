/// A rule that sends matching requests to a service.
///
/// An exact path takes precedence over a prefix, and a longer prefix over a shorter one. Among equal paths, the first
/// route that allows the method is used.
public struct GatewayRoute: Sendable, Hashable {
    public enum Match: Sendable, Hashable {
        /// This path and no other.
        case exact(String)
        /// This path and everything below it: `/users` matches `/users` and `/users/7`, but not `/usersx`.
        case prefix(String)
    }

    public var match: Match
    /// The name under which the service's instances are registered.
    public var service: String
    /// The allowed methods; nil means all. Other methods get 405.
    public var methods: [String]?
    /// The time that the service has to begin its response, counted from the last byte of the request. A client can
    /// shorten this time with the `apus-timeout-ms` header.
    public var timeout: Duration
    /// The route's own size and time limits, which override those of `GatewaySettings`.
    public var limits: RouteLimits = RouteLimits()
    /// Changes to the headers of requests; nil for none.
    public var requestHeaders: HeaderRules?
    /// Changes to the headers of responses; nil for none.
    public var responseHeaders: HeaderRules?
    /// The maximum number of times that a request is sent, at least 1.
    public var maxAttempts: Int
    /// Whether the service deduplicates a POST or PATCH by its `Idempotency-Key`. Only then is such a request retried
    /// after part of it was sent.
    public var honoursIdempotencyKey = false
    /// With `Balancing.consistentHash`, the header whose value is hashed to choose the instance. If this is nil or the
    /// header is missing, the request's path is hashed instead.
    public var routingHeader: String?
    /// The part of a request, such as a header, that holds the key for choosing the service's partition. It is ignored
    /// if the service has no partitions.
    ///
    /// If this is set, a request that lacks the key may go to any partition. If nil, all requests go to partition 1.
    public var partitionKey: PartitionKeySource?
    /// The route's CORS policy; nil uses `GatewaySettings.cors`.
    public var cors: CORSPolicy?
    /// The cache for cacheable responses; nil for none.
    public var cache: ResponseCache?
    /// The compression of responses; nil leaves them unchanged.
    public var compression: ResponseCompression?
    /// The access rules; nil uses `GatewaySettings.access`.
    public var access: AccessPolicy?
    /// Whether all requests reach the service by HTTP/2. Otherwise only gRPC does.
    public var usesHTTP2 = false
    /// The TLS settings for connections to the service; nil uses plaintext.
    public var tls: UpstreamTLS?
    /// The active health check of the service's instances; nil for none.
    public var healthCheck: UpstreamHealthCheck?
    /// Whether the route is for CONNECT. If so, `path` is a host with a port.
    private(set) var isTunnel = false
    /// The connections that a TCP route matches; nil for an HTTP route.
    var tcp: TCPMatch?

    /// Returns a route for CONNECT requests. The tunnel always leads to `service`; `authority` only selects the route.
    ///
    /// - Parameter authority: host and port as clients ask for them, like `db.example:5432`.
    public static func tunnel(_ authority: String, to service: String) -> GatewayRoute {
        var route = GatewayRoute(.exact(authority), to: service)
        route.isTunnel = true
        return route
    }

    public init(
        _ match: Match, to service: String, methods: [String]? = nil, timeout: Duration = .seconds(10),
        maxAttempts: Int = 3
    ) {
        self.match = match
        self.service = service
        self.methods = methods
        self.timeout = timeout
        self.maxAttempts = max(1, maxAttempts)
    }

    /// - Parameter honoursIdempotencyKey: allows retrying requests that have an `Idempotency-Key` header. Set it only
    ///   if the service recognizes a repeated key and does not carry out the request again.
    public init(
        _ match: Match, to service: String, methods: [String]? = nil, timeout: Duration = .seconds(10),
        maxAttempts: Int = 3, honoursIdempotencyKey: Bool
    ) {
        self.init(match, to: service, methods: methods, timeout: timeout, maxAttempts: maxAttempts)
        self.honoursIdempotencyKey = honoursIdempotencyKey
    }

    var path: String {
        switch match {
        case .exact(let path), .prefix(let path): path
        }
    }
}
