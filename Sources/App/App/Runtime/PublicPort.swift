package import ApusObservability
import ApusPrimitives
import HTTPTypes

/// The port for clients, which has only the exposed methods and the routes of a process's components.
package enum PublicPort {
    private static let standardRoutes: [String] = [
        "GET /livez", "GET /readyz", "GET /metrics", "GET /openapi.json", "POST /rpc",
    ]

    /// - Parameters:
    ///   - components: at least one.
    ///   - corsOrigins: are allowed besides those of `App.cors`.
    ///   - innermost: runs inside `App.middleware`.
    ///   - checks: returns the checks of the instances that run a component now.
    package static func host(
        _ app: any App.Type, name: String? = nil, id: String, of components: [ComponentContext], settings: HostSettings,
        corsOrigins: [String] = [], innermost: [any MiddlewareProtocol<Request, Response, ServiceContext>] = [],
        health checks: @escaping @Sendable (ComponentContext) -> [HealthRegistry] = { [$0.health] }
    ) throws -> ServiceHost {
        try checkDistinctRoutes(of: components)
        var settings: HostSettings = settings
        settings.openAPIDocument = settings.openAPIDocument ?? app.openAPIDocument(of: components)
        // A route with an entry has the address of its client, by which the streams of anonymous callers are counted.
        for stream in components.flatMap(\.parts.streams) {
            settings.routeLimits[RequestRules.key("GET", stream.path)] = (nil, nil)
        }
        for limit in components.flatMap(\.parts.limits) {
            settings.routeLimits[limit.route] = (limit.rule.maxBodyBytes, limit.timeout)
        }
        // A partitioned component holds each request in memory while it forwards it.
        settings.streamedRoutes = Set(components.filter { $0.partitionKey == nil }.flatMap(\.parts.uploads))
        settings.hasMillisecondDates = app.hasMillisecondDates
        settings.errorFormat = app.errorFormat
        settings.servesJSONRPC = app.servesJSONRPC
        settings.gatewayReach = .all
        settings.servesMethodsDirectly = app.middleware.isEmpty
        let hubs: [StreamHub] = components.compactMap(\.parts.streamHub)
        for hub in hubs { hub.configure(settings, middleware: app.middleware, sharedBy: hubs.count) }
        let logger = components[0].logger
        // It outlasts the checks of the components, so that their reasons are shown.
        let health = HealthRegistry(timeout: .seconds(3))
        for component in components {
            for kind in [HealthRegistry.Kind.readiness, .liveness] {
                health.register("\(component.instance.component) \(kind)", kind: kind) {
                    for registry in checks(component) {
                        for check in await registry.report(kind).entries {
                            if case .down(let reason) = check.status { return .down("\(check.name): \(reason)") }
                        }
                    }
                    return .up
                }
            }
        }
        try app.checkSessions(of: components)
        var cors: CORSSettings = app.cors
        // Without `App.cors`, a middleware of the application may allow further origins.
        let unlisted: HTTPFields? = cors.origins.isEmpty ? nil : HTTPFields()
        cors.origins += corsOrigins
        if !cors.origins.isEmpty { settings.corsHeaders = { [cors] in cors.headers(for: $0) ?? unlisted } }
        settings.foreignOriginDetail = "To allow pages of other origins, list them in App.cors or APUS_CORS_ORIGINS."
        let peerProblems = PeerProblems(detail: "A part of the application is unavailable.", logger: logger)
        let methods = RPCService.merged(components.flatMap(\.parts.exposed)).map(peerProblems.around)
        return try ServiceHost(
            name ?? app.name, id: id, store: components[0].store, settings: settings, health: health, logger: logger,
            rpc: methods
        ) { router in
            if !cors.origins.isEmpty { router.add(middleware: try CORSHandler(cors)) }
            if !hubs.isEmpty, !app.middleware.isEmpty { router.add(middleware: DeclaredStream.OriginalHead()) }
            // Each has its own mapping, because a CORS middleware further out would wrap its errors.
            for middleware in app.middleware + innermost {
                router.add(middleware: CallerProblems(logger: logger)).add(middleware: middleware)
            }
            let routes = router.group().add(middleware: peerProblems).add(middleware: DatabaseProblems(logger: logger))
            for component in components { routes.addRoutes(component.router) }
        }
    }

    /// Reports what would make the router trap.
    package static func checkDistinctRoutes(of components: [ComponentContext]) throws {
        let routes = components.flatMap(\.publicRoutes).map {
            // Parameters with different names match the same requests.
            "\($0.method) \($0.path.replacing(/\{[^}]*\}/, with: "*"))"
        }
        let methods = components.flatMap(\.parts.exposed).flatMap(\.signatures).map(\.name)
        try DeclaredName.checkDistinct(methods + standardRoutes + routes) {
            "the public port has two handlers for \($0)"
        }
    }
}
