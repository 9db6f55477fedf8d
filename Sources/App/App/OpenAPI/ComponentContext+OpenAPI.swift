extension ComponentContext {
    /// Describes a plain route, such as "GET /photos/{id}", in the OpenAPI document. Requests are not checked against it.
    ///
    /// A further call for the same route adds to the description, such as the response of an upload.
    ///
    /// - Parameters:
    ///   - name: the name of the operation in generated clients. The default is made from the route: `getPhotosById`.
    ///   - query: a struct whose members are the query parameters, or the parameters of the path that have their names.
    ///   - headers: the names of optional request headers, such as "Idempotency-Key".
    ///   - status: the status of a success. The default is 200 with a `response`, and otherwise any of 200 to 299.
    public func document(
        _ route: String, as name: String? = nil, query: (any Decodable.Type)? = nil, headers: [String] = [],
        request: RouteBody? = nil, response: RouteBody? = nil, status: Int? = nil
    ) {
        let (method, path): (String, String) = Self.split(route)
        var known: OpenAPIRoute = parts.documented[RequestRules.key(method, path)] ?? OpenAPIRoute()
        known.name = name ?? known.name
        if let status { known.statuses = [status] }
        (known.request, known.response) = (request ?? known.request, response ?? known.response)
        if let query { known.input = TypeSchema.withAllCases(query) }
        known.headers = Set(known.headers + headers).sorted()
        declare { $0.documented[RequestRules.key(method, path)] = known }
    }

    func checkDocumentedRoutes() throws {
        guard !parts.documented.isEmpty else { return }
        let keys: [String] = plainRoutes.map { RequestRules.key($0.method, $0.path) }
        guard let lost = Set(parts.documented.keys).subtracting(keys).min() else { return }
        throw AppError("\(instance.component) documents '\(lost)', which is none of its plain routes")
    }

    fileprivate var operations: [OpenAPIRoute] {
        let methods: [OpenAPIRoute] = OpenAPIRoute.all(of: parts.exposed)
        return publicRoutes.map { route in
            let method: OpenAPIRoute? = methods.first { $0.method == route.method && $0.path == route.path }
            var found: OpenAPIRoute = method ?? parts.documented[RequestRules.key(route.method, route.path)] ?? .init()
            (found.method, found.path, found.tag) = (route.method, route.path, found.tag ?? instance.component)
            if route.needsToken { found.scopes = route.scope.map { [$0] } ?? [] }
            found.audience = route.audience
            return found
        }
    }
}

extension App {
    /// Returns the document of all components, wherever they run.
    package static func openAPIDocument(secrets: SecretSource) async throws -> [UInt8] {
        try await withBuiltComponents(secrets: secrets, openAPIDocument)
    }

    /// Returns the JSON that `openapi` writes, and that the public port serves.
    static func openAPIDocument(of built: [ComponentContext]) -> [UInt8] {
        let issuers: [String] = login.compactMap { $0.issuer?.names.first }.filter { $0.contains("://") }
        return OpenAPIDocument.encode(
            name, version: apiVersion, issuers: issuers, tokenPlaces: tokenPlaces, errorType: errorFormat.bodyType,
            routes: built.flatMap(\.operations))
    }
}
