import ApusGRPC
import ApusNet
public import NIOCore
public import NIOSSL

/// How a client of a control plane connects, and how long it tries.
public struct EtcdClientSettings: Sendable {
    /// The credentials for a control plane with authentication enabled.
    public struct User: Sendable {
        public var name: String
        public var password: String

        public init(name: String, password: String) {
            self.name = name
            self.password = password
        }
    }

    /// The TLS settings for `https` endpoints; nil for the system's trust roots and no client certificate.
    public var tls: TLSConfiguration?
    /// The name that a member's certificate must have; nil for the host of its endpoint.
    public var serverName: String?
    public var user: User?
    /// The timeout of a call, including all retries. `Deadline.current` applies if it is earlier.
    public var callTimeout: Duration = .seconds(5)
    /// The timeout of one attempt to connect to one endpoint.
    public var dialTimeout: Duration = .seconds(2)
    /// How long a call retries while no endpoint accepts connections; `zero` tries each once.
    public var unreachableTimeout: Duration = .seconds(5)
    /// How long watches retry while no endpoint serves them, before they end with `.unavailable`.
    public var watchRetryTimeout: Duration = .seconds(10)
    /// Whether a member without a leader should fail a call immediately, so that the client tries the next one.
    public var requiresLeader = true
    /// Whether to start at a random endpoint rather than the first, which spreads clients over the cluster.
    public var startsAnywhere = true
    /// How long a member may be silent during a call before it is pinged. etcd rejects less than 5 seconds.
    public var keepaliveInterval: Duration = .seconds(10)
    /// How long to wait for the response to a ping before closing the connection.
    public var keepaliveTimeout: Duration = .seconds(5)
    /// The maximum size of a response.
    public var maxReceiveBytes = Int(Int32.max)
    /// The event loops to connect on; nil for the process's shared group.
    public var eventLoopGroup: (any EventLoopGroup)?

    public init() {}

    func connection(usesTLS: Bool) -> GRPCClientSettings {
        var settings = GRPCClientSettings()
        settings.tls = usesTLS ? tls ?? ClientTLS.standard() : nil
        settings.authority = serverName
        settings.eventLoopGroup = eventLoopGroup
        settings.maxReceiveBytes = maxReceiveBytes
        settings.maxIdle = nil
        settings.keepaliveInterval = keepaliveInterval
        settings.keepaliveTimeout = keepaliveTimeout
        settings.drainTimeout = .seconds(5)
        // Calls, not a timer, trigger the reconnection to a member that was unavailable.
        settings.backoff = ConnectionBackoff(
            initial: .milliseconds(50), maximum: .seconds(1), minimumConnectTimeout: dialTimeout)
        return settings
    }
}
