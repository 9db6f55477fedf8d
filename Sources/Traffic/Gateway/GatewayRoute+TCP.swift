import ApusTraffic

extension GatewayRoute {
    struct TCPMatch: Sendable, Hashable {
        let listener: String
        let serverNames: [String]
        let terminatesTLS: Bool
    }

    /// Returns a route that forwards the connections of a listener byte for byte, including their TLS if they use it.
    ///
    /// Only `maxAttempts` (for connecting), `tls`, `access` and `timeout` (as the idle timeout) apply to this route.
    /// A TCP connection carries no credentials, so it is closed if `access` or `GatewaySettings.access` requires them.
    ///
    /// - Parameters:
    ///   - listener: the name of a listener. The gateway throws a `GatewayError` if it has no such listener.
    ///   - serverNames: patterns like `db.example` or `*.example`. The TLS server name (SNI) must match one of them. An
    ///     empty list matches all connections that no other route matches.
    public static func tcp(on listener: String, serverNames: [String] = [], to service: String) -> GatewayRoute {
        GatewayRoute(TCPMatch(listener: listener, serverNames: serverNames, terminatesTLS: false), to: service)
    }

    /// Returns a route like `tcp(on:serverNames:to:)` that terminates TLS and forwards the plaintext. The gateway
    /// throws a `GatewayError` if the listener has no `tls`.
    public static func tlsTermination(on listener: String, serverNames: [String] = [], to service: String)
        -> GatewayRoute
    {
        GatewayRoute(TCPMatch(listener: listener, serverNames: serverNames, terminatesTLS: true), to: service)
    }

    private init(_ tcp: TCPMatch, to service: String) {
        let name = (["tcp", tcp.listener] + tcp.serverNames.prefix(1)).joined(separator: " ")
        self.init(.exact(name), to: service, timeout: GatewaySettings().streamIdleTimeout)
        self.tcp = tcp
    }
}

extension GatewayPolicy.Route {
    /// A copy of the route for forwarding TCP connections, without the options that apply only to HTTP.
    package var forTCP: Self {
        var route = Self(traffic, options: RouteOptions())
        route.options.access = options.access
        for index in traffic.destinations.indices {
            route.traffic.destinations[index].cluster?.hashKey = .sourceAddress
            route.traffic.destinations[index].cluster?.tls?.negotiatesProtocol = false
        }
        return route
    }
}

extension GatewayPolicy {
    /// Prepares the TCP routes in `routes` by removing their HTTP-only options. For each listener, it also builds the
    /// table that chooses a TCP route by the connection's TLS server name.
    ///
    /// - Parameter given: the `GatewayRoute`s that `routes` was built from, in the same order.
    mutating func addTCPRoutes(of given: [GatewayRoute]) {
        var rules: [String: [ServerNameTable.Rule]] = [:]
        for case (let index, let tcp?) in given.map(\.tcp).enumerated() {
            routes[index] = routes[index].forTCP
            rules[tcp.listener, default: []] += (tcp.serverNames.isEmpty ? ["*"] : tcp.serverNames).map {
                .init(HostPattern($0), tcp.terminatesTLS ? .terminate(route: index) : .forward(route: index))
            }
        }
        serverNames = rules.mapValues { ServerNameTable($0) }
    }

    func validateTCPRoutes(on listeners: [GatewayListener]) throws(GatewayError) {
        for (name, table) in serverNames.sorted(by: { $0.key < $1.key }) {
            guard let listener = listeners.first(where: { $0.name == name }) else {
                throw .invalid("a TCP route names the listener '\(name)', which does not exist")
            }
            for rule in table.rules where listener.tls == nil {
                if case .terminate = rule.action { throw .invalid("listener '\(name)' needs 'tls' to terminate TLS") }
            }
        }
    }
}
