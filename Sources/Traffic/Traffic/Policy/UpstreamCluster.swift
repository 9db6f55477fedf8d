package import ApusPlacement
import ApusPrimitives
package import ApusResilience

/// A set of interchangeable endpoints and their connection settings. A nil setting uses the gateway's. Routes with
/// equal clusters share connections and health state, even across updates.
package struct UpstreamCluster: Hashable, Sendable {
    package struct Endpoint: Hashable, Sendable {
        /// An IP address or a DNS name.
        package var host: String
        package var port: Int
        package var weight = 100
        package var zone: String?
        package var labels: [String: String] = [:]

        package init(host: String, port: Int) {
            self.host = host
            self.port = port
        }

        package var address: String { HostPort(host: host, port: port).description }
    }

    package enum Source: Hashable, Sendable {
        /// The registered instances of a service whose metadata includes `labels`.
        case registry(service: String, labels: [String: String])
        case fixed([Endpoint])
    }

    package enum Version: Hashable, Sendable {
        /// HTTP/2 for gRPC, otherwise HTTP/1.1.
        case automatic
        case http1, http2, sameAsClient
    }

    /// The limits, which apply to each event loop separately.
    package struct Limits: Hashable, Sendable {
        /// The maximum number of connections. Further requests wait for one.
        package var maxConnections: Int?
        /// The maximum number of requests that wait for a connection; further ones get 503.
        package var maxPendingRequests: Int?
        /// The maximum number of requests in flight; further ones get 503.
        package var maxRequests: Int?
        package var maxRequestsPerConnection: Int?
        package var maxRetries: Int?
        package var connectTimeout: Duration?
        package var idleTimeout: Duration?
    }

    /// TCP keepalive; nil leaves a value to the system.
    package struct Keepalive: Hashable, Sendable {
        package let idle: Duration?
        package let interval: Duration?
        package let probes: Int?

        package init(idle: Duration?, interval: Duration?, probes: Int?) {
            (self.idle, self.interval, self.probes) = (idle, interval, probes)
        }
    }

    /// The mesh identities that the endpoints may have. Each is a SPIFFE ID, or its path in the caller's trust domain.
    package struct MeshPeers: Hashable, Sendable {
        /// The accepted identities. An empty list accepts any.
        package var accepted: [String]
        /// The identity to expect if neither the endpoint's labels nor the registry give one.
        package var assumed: String?

        package init(accepted: [String], assumed: String?) {
            self.accepted = accepted
            self.assumed = assumed
        }
    }

    package enum HashKey: Hashable, Sendable {
        case path, sourceAddress, random
        case header(String)
        case headerOrPath(String)
        case queryParameter(String)
        /// With a `lifetime`, a missing cookie is created; zero makes it last until the browser closes.
        case cookie(String, attributes: [String], lifetime: Duration?)
    }

    /// The name in metrics and errors.
    package var name: String
    package var source: Source
    package var version = Version.automatic
    package var tls: UpstreamTLS?
    /// If set, requests go only to endpoints that support the mesh's mutual TLS.
    package var meshPeers: MeshPeers?
    package var healthCheck: UpstreamHealthCheck?
    /// Whether a client chose the host. Such names are too many to track, so each connection does its own DNS lookup.
    package var isPassthrough: Bool = false
    package var limits = Limits()
    package var keepalive: Keepalive?
    package var balancing: Balancing?
    package var hashKey = HashKey.path
    package var prefersOwnZone = true
    package var zone: ZonePreference?
    /// If not empty, these shares replace the preference for the local zone.
    package var zoneShares: [ZoneShare] = []
    /// Patterns of zones in order of preference. All other zones come last.
    package var failoverZones: [String] = []
    package var outliers: OutlierConfiguration?
    /// Whether only 502, 503, 504 and failed connections count towards an ejection, instead of every 5xx.
    package var ejectsForGatewayErrorsOnly = false
    package var retryBudget: RetryBudget.Configuration?

    package init(name: String, source: Source) {
        self.name = name
        self.source = source
    }

    /// One cluster for each of `failoverZones`, and one for the remaining endpoints.
    package var failoverTiers: [UpstreamCluster] {
        guard !failoverZones.isEmpty else { return [self] }
        return (failoverZones + ["*"]).enumerated().map { index, zones in
            var (tier, share) = (self, ZoneShare(zones: zones, percent: 100))
            share.exceptions = Array(failoverZones[..<index])
            (tier.zoneShares, tier.failoverZones, tier.prefersOwnZone) = ([share], [], false)
            return tier
        }
    }
}
