public import ApusCoordination
import ApusHosting

/// The settings of a `DialectServer`.
public struct DialectSettings: Sendable {
    /// The address of the HTTP port, which serves all compatibility APIs.
    public var host = "127.0.0.1"
    /// 0 takes any free port.
    public var port = 0
    /// Also listens on `port` + 1000, for Nacos SDKs from version 2 on.
    public var servesNacosGRPC = false
    /// The address of the DNS port.
    public var dnsHost = "127.0.0.1"
    /// For UDP and TCP. 0 takes any free port; nil: no DNS.
    public var dnsPort: Int?
    /// The domains under which DNS has the services: `order.service.apus`.
    public var dnsDomains = ["apus", "consul"]
    /// The name of this cluster for Consul's clients.
    public var datacenter = "dc1"
    /// The tokens for the registry (except over DNS) and for Consul's keys. With nil, these are open to all.
    public var registryTokens: RegistryTokens?
    /// With nil, every silent instance becomes critical, however many there are.
    public var selfPreservation: SelfPreservation? = SelfPreservation()
    /// The most open HTTP connections, 1 to 100,000; further ones wait in the listen backlog.
    public var maxConnections = 20_000

    public init() {}

    static let longestWait = Duration.seconds(600)

    var hosting: HostSettings {
        var settings = HostSettings()
        (settings.host, settings.port, settings.maxConnections) = (host, port, maxConnections)
        // An adaptive limit would take long polls for overload.
        (settings.minConcurrentRequests, settings.maxConcurrentRequests) = (maxConnections, maxConnections)
        (settings.requestTimeout, settings.hasLongPolls) = (Self.longestWait + .seconds(60), true)
        settings.deregistrationDelay = .zero
        // Long polls do not end by themselves, and their clients reconnect.
        settings.drainTimeout = .seconds(1)
        return settings
    }
}
