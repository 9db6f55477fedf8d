public import ApusCoordination
import ApusHTTP
import ApusHosting
import ApusPrimitives
import NIOCore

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
    /// The networks that may query DNS, such as `10.0.0.0/8`; others get `REFUSED`. DNS does not start without one.
    public var dnsClients: [String] = []
    /// For UDP and TCP. 0 takes any free port; nil: no DNS.
    public var dnsPort: Int?
    /// The domains under which DNS has the services: `order.service.apus`.
    public var dnsDomains = ["apus", "consul"]
    /// The name of this cluster for Consul's clients.
    public var datacenter = "dc1"
    /// The tokens for the registry (except over DNS), Consul's keys and the open namespaces of the config center. The
    /// server does not start without them, unless it has `allowsAnonymousCallers`.
    public var registryTokens: RegistryTokens?
    /// Whether every user of this machine is served without a token. It needs the loopback, and no `registryTokens`.
    public var allowsAnonymousCallers: Bool = false
    /// With nil, every silent instance becomes critical, however many there are.
    public var selfPreservation: SelfPreservation? = SelfPreservation()
    /// The most open HTTP connections, 1 to 100,000; further ones wait in the listen backlog.
    public var maxConnections = 20_000

    public init() {}

    static let longestWait = Duration.seconds(600)

    /// - Throws: `.invalidRequest`.
    func validate() throws(CoordinationError) {
        try validateChoices()
        guard registryTokens != nil || allowsAnonymousCallers else {
            throw CoordinationError(
                .invalidRequest,
                "anybody could change the registry and the settings: set DialectSettings.registryTokens, or "
                    + "allowsAnonymousCallers to serve every user of this machine")
        }
    }

    /// Checks everything but the presence of tokens, which the commands create after they have checked their flags.
    ///
    /// - Throws: `.invalidRequest`, with a message that names the command-line flags.
    package func validateChoices() throws(CoordinationError) {
        if allowsAnonymousCallers, registryTokens != nil {
            throw CoordinationError(.invalidRequest, "--open-dialects and --registry-token-file exclude each other")
        }
        if allowsAnonymousCallers, !SocketAddress.isLoopback(host) {
            throw CoordinationError(
                .invalidRequest,
                "on \(host), anybody could change the registry and the settings: remove --open-dialects, which is only "
                    + "for the loopback, and give the clients a token")
        }
        if let invalid = dnsClients.first(where: { AddressBlock($0)?.isAligned != true }) {
            throw CoordinationError(.invalidRequest, "--dns-clients: '\(invalid)' is not a network such as 10.0.0.0/8")
        }
        if dnsPort != nil, dnsClients.isEmpty {
            throw CoordinationError(
                .invalidRequest,
                "DNS has no credentials, so name the networks that may read the registry: add --dns-clients "
                    + "127.0.0.0/8 for every user of this machine, or a network such as 10.0.0.0/8")
        }
    }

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
