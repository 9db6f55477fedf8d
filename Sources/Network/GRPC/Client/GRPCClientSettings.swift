public import ApusHTTP
public import ApusPlacement
public import ApusResilience
public import NIOCore
import NIOPosix
public import NIOSSL

/// The connection settings and limits of a client.
public struct GRPCClientSettings: Sendable {
    public var balancing = GRPCBalancing.pickFirst
    /// The algorithm that balances calls over connections to all servers. If it is set, `balancing` is ignored.
    public var balancer: Balancing?
    /// The client's zone, whose servers are preferred; nil treats all zones alike. Pick-first ignores it.
    public var zone: ZonePreference?
    /// The rules for ejecting a server that performs worse than the others; nil ejects none. Pick-first ignores it.
    public var outliers: OutlierConfiguration?
    /// The TLS configuration, used with ALPN `h2`. Nil connects in plaintext, with HTTP/2 prior knowledge.
    public var tls: TLSConfiguration?
    /// The server's name for `:authority` and certificate verification; nil uses the endpoint's host.
    public var authority: String?
    /// The event loops for connections; nil uses the process's shared group.
    public var eventLoopGroup: (any EventLoopGroup)?

    /// The maximum size of a received message, compressed or decompressed. A larger one fails with RESOURCE_EXHAUSTED.
    public var maxReceiveBytes = 4 * 1024 * 1024
    public var maxSendBytes = Int(Int32.max)
    /// The maximum number of calls on one connection that wait for a free HTTP/2 stream. Further calls fail.
    public var maxWaitingCalls = 10_000
    /// The retry policy for calls whose options have none.
    public var retry = GRPCRetryPolicy.none
    /// How many bytes of its messages a streaming call keeps to resend. A call that sends more is not retried.
    public var retryBufferBytes = 256 * 1024
    public var backoff = ConnectionBackoff()
    /// How long a connection may have no calls before it is closed; nil means no limit. The next call reopens it.
    public var maxIdle: Duration? = .seconds(1800)
    /// How long a server may be silent before it is pinged; nil disables pings. Most servers accept only one ping in
    /// five minutes. If a server complains, new connections double this interval (gRPC proposal A8).
    public var keepaliveInterval: Duration?
    /// The connection is closed if a ping gets no response within this time.
    public var keepaliveTimeout: Duration = .seconds(20)
    public var keepaliveWithoutCalls = false
    /// How long running calls may continue during a graceful shutdown.
    public var drainTimeout: Duration = .seconds(30)
    public var http2 = HTTP2Configuration()
    /// The TLS for a server in the service mesh or behind a private port. If set, it replaces `tls`.
    package var peerTLS: PeerTLS?
    /// The resolver for host names; nil uses the system's DNS resolver.
    var nameResolver: (any Resolver & Sendable)?

    public init() {}

    /// The load-balancing configuration; nil for the pick-first policy, which sends all calls to one server.
    var table: EndpointTable.Configuration? {
        guard balancer != nil || balancing == .roundRobin else { return nil }
        return EndpointTable.Configuration(balancing: balancer ?? .roundRobin, zone: zone, outliers: outliers)
    }
}

/// The options of one call.
public struct GRPCCallOptions: Sendable {
    /// The time limit of the call. The earlier of this and `Deadline.current` applies, and is sent to the server.
    public var timeout: Duration?
    public var metadata: GRPCMetadata
    /// Whether to wait for an unreachable server until the deadline, instead of failing immediately.
    public var waitForReady: Bool
    public var compression: MessageEncoding
    /// The retry policy of this call; nil uses `GRPCClientSettings.retry`.
    public var retry: GRPCRetryPolicy?
    /// With `Balancing.consistentHash`, calls with the same key go to the same server. The key itself is never sent.
    public var routingKey: String?

    public init(
        timeout: Duration? = nil, metadata: GRPCMetadata = [:], waitForReady: Bool = false,
        compression: MessageEncoding = .identity, retry: GRPCRetryPolicy? = nil
    ) {
        self.timeout = timeout
        self.metadata = metadata
        self.waitForReady = waitForReady
        self.compression = compression
        self.retry = retry
    }
}

/// A response message with its metadata.
package struct GRPCResponse<Message: Sendable>: Sendable {
    package var message: Message
    let headers: HTTP2Headers
    let trailers: HTTP2Headers

    /// The metadata in the response headers.
    package var initialMetadata: GRPCMetadata { headers.metadata }
    /// The metadata in the trailers.
    package var trailingMetadata: GRPCMetadata { trailers.metadata }
}
