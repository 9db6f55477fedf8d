package import ApusApp
package import ApusGateway
import ApusPatterns
package import ApusTraffic

extension GatewaySettings {
    /// The settings of a gateway behind which the application decides what it accepts, as it does without one.
    package static var passingAll: GatewaySettings {
        var settings = GatewaySettings()
        settings.hiddenPrefixes = []
        settings.maxBodyBytes = 1 << 30
        settings.via = HostSettings.developmentGateway
        return settings
    }
}

extension GatewayPolicy {
    package static let listener: String = "default"

    package init(_ rules: [(match: RequestMatch, route: TrafficRoute)]) {
        self.init()
        routes = rules.map { GatewayPolicy.Route($0.route, options: RouteOptions()) }
        tables[Self.listener] = RuleTable([.any: rules.enumerated().map { RuleTable.Rule($1.match, route: $0) }])
    }

    /// Sends the routes of each component to the upstream that `upstream` returns for its name.
    init(of app: any App.Type, upstream: (String) -> UpstreamCluster) async throws {
        let components: [AppDescription.Component] = try await app.describe(secrets: .current).components
        let hasOwnFormat: Bool = app.errorFormat.bodyType != nil || app.errorFormat.page != nil
        // Passing on `/rpc` would serve the methods of only one component.
        try self.init(
            forwarding: components.map { ($0.routes, upstream($0.name)) }, hasDocument: true,
            passesMisses: hasOwnFormat && !app.servesJSONRPC)
    }

    /// Sends each route to its upstream.
    ///
    /// - Parameters:
    ///   - passesAll: whether the first upstream also gets all other requests, such as `/rpc`.
    ///   - hasDocument: whether its `/openapi.json` describes all upstreams. The gateway then serves the probes itself.
    ///   - passesMisses: whether an upstream rejects unknown paths and wrong methods, so that those errors have its format.
    package init(
        forwarding upstreams: [(routes: [AppDescription.Route], upstream: UpstreamCluster)], passesAll: Bool = false,
        hasDocument: Bool = false, passesMisses: Bool = false
    ) throws {
        func forward(_ name: String, to upstream: UpstreamCluster) -> TrafficRoute {
            var route = TrafficRoute(name: name)
            route.destinations = [.init(upstream)]
            return route
        }
        let declared = upstreams.flatMap { routes, upstream in
            routes.map { (route: $0, pattern: RoutePattern($0.path), upstream: upstream) }
        }
        var rules = try declared.sorted { $0.pattern.precedes($1.pattern) }.map { route, pattern, upstream in
            var match = RequestMatch(path: .regex(try LinearRegex(pattern.regex)))
            // Any process can respond to a CORS preflight.
            match.methods = [route.method, "OPTIONS"]
            var traffic: TrafficRoute = forward(route.path, to: upstream)
            traffic.retry.honoursIdempotencyKey = route.takesIdempotencyKey == true
            return (match, traffic)
        }
        if passesMisses {
            rules += rules.map { match, traffic in
                var anyMethod: TrafficRoute = traffic
                anyMethod.retry.honoursIdempotencyKey = false
                return (RequestMatch(path: match.path), anyMethod)
            }
        }
        // A host hides these from the clients of a catch-all route.
        for path in passesAll ? ["/openapi.json", "/metrics"] : hasDocument ? ["/openapi.json"] : [] {
            rules.append((RequestMatch(path: .exact(path)), forward(path, to: upstreams[0].upstream)))
        }
        if passesAll || passesMisses { rules.append((RequestMatch(), forward("/*", to: upstreams[0].upstream))) }
        self.init(rules)
        if hasDocument, let table = tables.removeValue(forKey: Self.listener) { sharedTable = table }
    }
}
