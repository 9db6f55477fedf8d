import ApusRPC
package import HTTPTypes
package import Hummingbird

/// Collects the routes and the middleware of a host, from which its `ServiceRouteTable` is built.
///
/// As in a Hummingbird router, a middleware applies to the routes that are added after it. The host adds its RPC methods
/// last, so all middleware applies to them.
package final class RouteDeclarations: RouterMethods {
    package typealias Context = ServiceContext

    private let settings: HostSettings
    private var routes: [(method: HTTPRequest.Method, path: RouterPath, route: Route)] = []
    /// Each puts a middleware around a handler. The outermost is first.
    private var layers: [(@escaping Route.Respond) -> Route.Respond] = []

    /// - Parameter settings: has the rules of the routes, and the errors that middleware sees as a `Problem`.
    package init(_ settings: HostSettings) {
        self.settings = settings
    }

    /// Takes over the routes and the middleware that `declare` adds to a Hummingbird router.
    ///
    /// A router does not give its handlers away, so the router itself is the handler of each of its routes.
    convenience init(_ settings: HostSettings, declare: (Router<ServiceContext>) throws -> Void) rethrows {
        self.init(settings)
        let router = Router(context: ServiceContext.self, options: .autoGenerateHeadEndpoints)
        router.add(middleware: RouterEntrance())
        try declare(router)
        let declared: [Router<ServiceContext>.RouteDescription] = router.routes
        let responder: RouterResponder<ServiceContext> = router.buildResponder()
        for route in declared {
            append(route.method, route.path, kind: .plain) { try await responder.respond(to: $0, context: $1) }
        }
        layers.append { next in
            let chain: any HTTPResponder<ServiceContext> = router.middlewares.constructResponder(
                finalResponder: CallbackResponder(callback: next))
            return { try await chain.respond(to: $0, context: $1) }
        }
    }

    @discardableResult
    package func on<Responder: HTTPResponder>(_ path: RouterPath, method: HTTPRequest.Method, responder: Responder)
        -> Self
    where Responder.Context == ServiceContext {
        add(method, path, kind: .plain) { try await responder.respond(to: $0, context: $1) }
        return self
    }

    @discardableResult
    package func add(middleware: any MiddlewareProtocol<Request, Response, ServiceContext>) -> Self {
        layers.append { [translate = settings.translateError] next in
            { request, context in
                do {
                    return try await middleware.handle(request, context: context, next: next)
                } catch {
                    throw translate?(error, context.logger) ?? error
                }
            }
        }
        return self
    }

    /// Adds a route inside all middleware so far.
    func add(_ method: HTTPRequest.Method, _ path: RouterPath, kind: Route.Kind, _ handler: @escaping Route.Respond) {
        let needsCaller: Bool = rules(of: method, path).needsCaller
        let innermost: Route.Respond = {
            [translate = settings.translateError, places = settings.tokenPlaces] request, context in
            if needsCaller, context.identity == nil, Caller.current.subject == nil {
                throw Problem.missingToken(besides: places)
            }
            do {
                return try await handler(request, context)
            } catch {
                throw translate?(error, context.logger) ?? error
            }
        }
        append(method, path, kind: kind, insideMiddleware(innermost))
    }

    /// Adds a route without middleware.
    func append(_ method: HTTPRequest.Method, _ path: RouterPath, kind: Route.Kind, _ respond: @escaping Route.Respond)
    {
        routes.append((method, path, Route(path, kind: kind, rules: rules(of: method, path), respond: respond)))
    }

    func table() -> ServiceRouteTable {
        // Middleware such as Hummingbird's for files waits for this error. The host tells 404 from 405 afterwards.
        let notFound: Route.Respond = insideMiddleware { _, _ in throw HTTPError(.notFound) }
        return ServiceRouteTable(routes, unmatched: Route(nil, kind: .plain, rules: RouteRules(), respond: notFound))
    }

    private func rules(of method: HTTPRequest.Method, _ path: RouterPath) -> RouteRules {
        settings.routeRules[RequestRules.key(method.rawValue, path.description)] ?? RouteRules()
    }

    private func insideMiddleware(_ handler: @escaping Route.Respond) -> Route.Respond {
        layers.reversed().reduce(handler) { next, layer in layer(next) }
    }
}

/// The first middleware of a Hummingbird router, which undoes what the router does on its own.
private struct RouterEntrance: RouterMiddleware {
    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        var context: ServiceContext = context
        do {
            if let match: RouteMatch = context.served?.match {
                // The host has applied the rules of the route in its table, so no other handler may run.
                guard context.endpointPath == match.route.pattern else { throw HTTPError(.notFound) }
                // The router's own parameters are not decoded.
                context.coreContext.parameters = match.parameters
            }
            return try await next(request, context)
        } catch {
            throw Thrown(error: error)
        }
    }
}

/// Carries an error past Hummingbird's router, which would make a response of its own from some types.
struct Thrown: Error {
    let error: any Error
}
