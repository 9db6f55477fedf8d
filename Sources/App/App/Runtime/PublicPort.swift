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
    ///   - faults: is nil without `APUS_FAULTS`.
    ///   - checks: returns the checks of the instances that run a component now.
    package static func host(
        _ app: any App.Type, name: String? = nil, id: String, of components: [ComponentContext], settings: HostSettings,
        corsOrigins: [String] = [], innermost: [any MiddlewareProtocol<Request, Response, ServiceContext>] = [],
        faults: FaultInjector? = nil,
        health checks: @escaping @Sendable (ComponentContext) -> [HealthRegistry] = { [$0.health] }
    ) throws -> ServiceHost {
        try checkDistinctRoutes(of: components)
        var settings: HostSettings = settings
        settings.openAPIDocument = settings.openAPIDocument ?? app.openAPIDocument(of: components)
        settings.routeRules = routeRules(of: components)
        // Rates and streams count an anonymous caller by its address.
        settings.recordsClientAddresses = components.contains { !$0.parts.limits.isEmpty || !$0.parts.streams.isEmpty }
        settings.hasMillisecondDates = app.hasMillisecondDates
        settings.errorFormat = app.errorFormat
        settings.tokenPlaces = app.tokenPlaces
        settings.servesJSONRPC = app.servesJSONRPC
        settings.gatewayReach = .all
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
        // The host and `Caller` report a missing token without a problem type.
        let untyped: [Problem] = [.missingToken(), .missingToken(besides: app.tokenPlaces)]
        settings.translateError = { [typed = Problem.tokenMissing(besides: app.tokenPlaces)] error, logger in
            if let problem = error as? Problem, untyped.contains(problem) { return typed }
            return AppProblems.translateForClients(error, logger)
        }
        let routes = RouteDeclarations(settings)
        if !cors.origins.isEmpty { routes.add(middleware: try CORSHandler(cors)) }
        if !hubs.isEmpty, !app.middleware.isEmpty { routes.add(middleware: DeclaredStream.OriginalHead()) }
        for middleware in app.middleware + innermost { routes.add(middleware: middleware) }
        var methods: [RPCService] = []
        for component in components {
            // The calls of a front get their faults from the owner.
            if let injected = faults?.middleware(for: component.instance.component), !component.environment.isFront {
                routes.group().add(middleware: injected).addRoutes(component.router)
                methods += component.parts.exposed.map { $0.within(injected) }
            } else {
                routes.addRoutes(component.router)
                methods += component.parts.exposed
            }
        }
        return ServiceHost(
            name ?? app.name, declarations: routes, id: id, store: components[0].store, settings: settings,
            health: health, logger: logger, rpc: RPCService.merged(methods))
    }

    private static func routeRules(of components: [ComponentContext]) -> [String: RouteRules] {
        var rules: [String: RouteRules] = [:]
        for component in components {
            // The audience of a plain route is checked inside the component's middleware, which may supply the caller.
            // A front runs none of that, and would buffer a body that the owner then rejects.
            let checked: [AppDescription.Route] =
                component.environment.isFront ? component.publicRoutes : component.parts.exposedRoutes
            let limited: [String] = component.parts.limits.map(\.route)
            for route in checked where route.needsToken {
                let key: String = RequestRules.key(route.method, route.path)
                guard component.parts.exposedRoutes.contains(route) || limited.contains(key) else { continue }
                rules[key, default: RouteRules()].needsCaller = true
            }
            for limit in component.parts.limits {
                rules[limit.route, default: RouteRules()].maxBodyBytes = limit.rule.maxBodyBytes
                rules[limit.route, default: RouteRules()].timeout = limit.timeout
            }
            // A partitioned component holds each request in memory while it forwards it.
            for key in component.parts.uploads where component.partitionKey == nil {
                rules[key, default: RouteRules()].streamsBody = true
            }
        }
        return rules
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
