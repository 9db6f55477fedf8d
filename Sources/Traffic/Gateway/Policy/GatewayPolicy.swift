package import ApusTraffic

/// The routes of a gateway, and the matching rules that select a route for each request or connection.
package struct GatewayPolicy: Sendable {
    package struct Route: Sendable {
        package var traffic: TrafficRoute
        package var options: RouteOptions

        package init(_ traffic: TrafficRoute, options: RouteOptions) {
            self.traffic = traffic
            self.options = options
        }
    }

    package static let adminListener = "admin"

    package var routes: [Route] = []
    /// The HTTP rules, by listener name.
    package var tables: [String: RuleTable] = [:]
    /// The rules that route whole connections, by listener name. Most listeners have none. A rule matches either
    /// certain TLS server names (SNI) or all connections. It forwards a matching connection as TCP, serves it as HTTP,
    /// or rejects it.
    package var serverNames: [String: ServerNameTable] = [:]
    /// The default HTTP rules, for every listener that has no entry in `tables`. Only listeners with these default
    /// rules serve `/livez`, `/readyz` and `/metrics`.
    package var sharedTable = RuleTable([:])
    package var listenerPolicies: ListenerPolicies = ListenerPolicies()

    package init() {}

    init(_ given: [GatewayRoute]) {
        routes = given.map { Route($0.traffic, options: $0.options) }
        addTCPRoutes(of: given)
        let rules = given.enumerated().filter { $1.tcp == nil }.map { RuleTable.Rule($1.requestMatch, route: $0) }
        sharedTable = RuleTable([.any: rules.mostSpecificPathFirst])
    }
}

extension GatewayRoute {
    fileprivate var requestMatch: RequestMatch {
        if isTunnel { return .tunnel(to: path) }
        var result = RequestMatch(path: match == .exact(path) ? .exact(path) : .segments(path))
        result.methods = methods
        return result
    }

    fileprivate var traffic: TrafficRoute {
        var cluster = UpstreamCluster(name: service, source: .registry(service: service, labels: [:]))
        cluster.version = usesHTTP2 ? .http2 : .automatic
        cluster.tls = tls
        cluster.healthCheck = healthCheck
        if let routingHeader { cluster.hashKey = .headerOrPath(routingHeader) }
        var route = TrafficRoute(name: match == .exact(path) ? path : path + (path.hasSuffix("/") ? "*" : "/*"))
        route.destinations = [.init(cluster)]
        route.timeout = timeout
        route.requestHeaders = requestHeaders?.changes ?? HeaderChanges()
        route.responseHeaders = responseHeaders?.changes ?? HeaderChanges()
        (route.retry.maxAttempts, route.retry.honoursIdempotencyKey) = (maxAttempts, honoursIdempotencyKey)
        return route
    }
}
