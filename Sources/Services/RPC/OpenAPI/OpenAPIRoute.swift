/// An operation of an OpenAPI document: the REST route of an RPC method, or an ordinary HTTP route.
package struct OpenAPIRoute: Sendable {
    package var method: String = ""
    /// A Hummingbird path pattern.
    package var path: String = ""
    /// The operation's ID. If it is nil, the ID is derived from the HTTP method and the path.
    package var name: String?
    package var tag: String?
    /// The input's schema. Members that are not path parameters go in the query if `usesQuery`, or else in a JSON body.
    package var input: TypeSchema?
    var usesQuery: Bool = true
    /// The names of optional request headers.
    package var headers: [String] = []
    /// The members of the input that are request headers.
    var headerMembers: [RESTHeader] = []
    package var request: RouteBody?
    package var response: RouteBody?
    /// The statuses of a success; empty if the route declares none.
    package var statuses: [Int] = []
    var responseHeaders: [String] = []
    /// The scopes that the token must have; nil if the route needs no token.
    package var scopes: [String]?
    /// The callers that the route admits, if `scopes` does not say all about them.
    package var audience: String?

    package init() {}

    package static func all(of services: [RPCService]) -> [OpenAPIRoute] {
        services.flatMap(\.outlines).filter { $0.signature.streaming == .none }.map { method in
            var route = OpenAPIRoute()
            (route.method, route.path) = (method.signature.restMethod, method.signature.restPath)
            (route.name, route.tag) = (method.signature.name, method.signature.service)
            (route.input, route.usesQuery) = (TypeSchema.withAllCases(method.input), method.signature.route.usesQuery)
            route.headerMembers = method.signature.headers
            route.response = RESTOutput.bodyType(of: method.output).map(RouteBody.json)
            route.statuses = method.signature.statuses
            route.responseHeaders = method.signature.responseHeaders
            if ["GET", "HEAD"].contains(route.method),
                route.responseHeaders.contains(where: { $0.lowercased() == "etag" })
            {
                route.statuses.append(304)
                let isMember: Bool = route.headerMembers.contains { $0.name.lowercased() == "if-none-match" }
                if !isMember { route.headers = ["If-None-Match"] }
            }
            return route
        }
    }
}
