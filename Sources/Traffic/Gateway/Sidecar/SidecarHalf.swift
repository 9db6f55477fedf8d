package import ApusCoordination
package import ApusObservability
package import ApusTraffic
package import Logging

/// Configures a `Gateway` to handle either the inbound or the outbound traffic of a sidecar. A sidecar runs a separate
/// gateway for each direction, because the two must stop at different times during a shutdown.
package struct SidecarHalf: Sendable {
    package enum Direction: Sendable {
        case inbound(admit: @Sendable (InboundCall) -> InboundVerdict)
        /// `resolve` returns the destination for a host (in lower case) that has no configured route, or nil if the
        /// host must not be called. It is called again every second while the host is in use.
        case outbound(resolve: @Sendable (_ host: String, _ port: Int) -> OutboundDestination?)
    }

    /// The metadata key that marks an instance as accepting HTTP/2 for all requests, so that they share a connection.
    package static let multiplexingKey = "mesh.http2"

    let direction: Direction
    let origin: SharedOrigin

    /// `service` and `instance` label the telemetry.
    package init(_ direction: Direction, service: String, instance: String) {
        self.direction = direction
        origin = SharedOrigin(service: service, instance: instance)
    }

    var isOutbound: Bool { if case .outbound = direction { true } else { false } }

    /// The filters that every request passes first.
    var filters: [any RequestFilter] {
        guard case .inbound(let admit) = direction else { return [] }
        return [ForgedIdentityFilter(["x-forwarded-client-cert"]), InboundFilter(admit: admit)]
    }
}

/// The purpose of a sidecar's listener.
package enum SidecarRole: Hashable, Sendable {
    /// Accepts incoming HTTP requests for the local service, over mutual TLS or plaintext.
    case inbound
    /// Accepts incoming connections of any protocol for the local service, over mutual TLS or plaintext.
    case inboundTCP
    /// An HTTP proxy: each request or CONNECT names its destination.
    case proxy
    /// All traffic goes to this service.
    case upstream(String)
    /// The kernel has redirected the connections to the sidecar. Connections to `httpPorts` are treated as HTTP.
    case redirected(httpPorts: Set<Int>)

    /// The placeholder target of the CONNECT request by which the gateway internally represents a TCP connection.
    static let tunnelAuthority = "sidecar:1"
}

extension Gateway {
    package convenience init(
        _ half: SidecarHalf, policy: GatewayPolicy, instances: @escaping @Sendable (String) -> [ServiceInstance],
        settings: GatewaySettings, metrics: PrometheusRegistry?, health: HealthRegistry, logger: Logger
    ) {
        self.init(
            routing: Routing(policy), instances: instances, settings: settings, metrics: metrics, health: health,
            sidecar: half, logger: logger)
    }
}

extension GatewayPolicy {
    /// Creates a policy that sends everything that arrives on an inbound `listener` to `route`.
    package init(inbound route: TrafficRoute, on listener: GatewayListener) {
        self.init()
        let match = listener.role == .inboundTCP ? .tunnel(to: SidecarRole.tunnelAuthority) : RequestMatch()
        routes = [Route(route, options: RouteOptions())]
        tables[listener.name] = RuleTable([.any: [RuleTable.Rule(match, route: 0)]])
    }
}
