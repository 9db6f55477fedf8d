package import ApusCoordination
package import ApusObservability
package import ApusTraffic
package import Logging

/// Makes a gateway the inbound or outbound half of a sidecar. Each half is a gateway, as they stop at different times.
package struct SidecarHalf: Sendable {
    package enum Direction: Sendable {
        case inbound(admit: @Sendable (InboundCall) -> InboundVerdict)
        /// `resolve` is asked for hosts that no route names, and again every second while they are in use. It gets
        /// the host in lower case, and returns nil for one that must not be called.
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
    /// Mutual TLS or plaintext, carrying HTTP.
    case inbound
    /// Mutual TLS or plaintext, carrying any protocol.
    case inboundTCP
    /// An HTTP proxy: each request or CONNECT names its destination.
    case proxy
    /// All traffic goes to this service.
    case upstream(String)
    /// The kernel has redirected the connections to the sidecar. Connections to `httpPorts` are treated as HTTP.
    case redirected(httpPorts: Set<Int>)

    /// The target of the CONNECT that stands in for a plain TCP connection.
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
