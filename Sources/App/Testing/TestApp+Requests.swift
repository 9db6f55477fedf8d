public import HTTPTypes

extension TestApp {
    /// Sends a request to the public port, which has the routes and the REST paths of the exposed methods.
    ///
    /// Errors of the handler become responses. After a crash, a request with an idempotent HTTP method is sent again.
    ///
    /// - Parameters:
    ///   - target: the percent-encoded path and query.
    ///   - body: is sent as `application/json`, unless `headers` has a content type.
    ///   - user: the subject of a valid token; nil for no token, or for the one in `headers`.
    @discardableResult
    public func request(
        _ method: HTTPRequest.Method, _ target: String, headers: HTTPFields = [:], body: String? = nil,
        as user: String? = nil, scopes: [String]? = nil
    ) async throws -> TestResponse {
        try await request(method, target, headers: headers, upload: body.map(TestUpload.json), as: user, scopes: scopes)
    }

    /// Is like `request(_:_:headers:body:as:scopes:)`, with a form or a raw or multipart body.
    @discardableResult
    public func request(
        _ method: HTTPRequest.Method, _ target: String, headers: HTTPFields = [:], upload body: TestUpload?,
        as user: String? = nil, scopes: [String]? = nil
    ) async throws -> TestResponse {
        let token: String? = user.map { self.token(for: Caller(user: $0, scopes: scopes)) }
        let head: HTTPRequest = TestPort.head(method, target, headers, body: body, token: token)
        let request: ServiceRequest = ServiceRequest(method.rawValue, target)
        do {
            return try await harness.perform("the request \(method) \(target)") {
                guard let owner = owner(of: request) else {
                    return try await harness.port.send(head, body, in: harness)
                }
                return try await harness.send(to: owner, isRepeatable: request.isRepeatable, isPublic: true) { _ in
                    try await harness.port.send(head, body, in: harness)
                }
            }
        } catch let problem as Problem {
            return try await TestResponse(problem.response)
        }
    }

    /// Returns the component whose crash ends a request. As in the router, a literal segment precedes a parameter.
    private func owner(of request: ServiceRequest) -> String? {
        let matches: [(path: String, owner: String)] = harness.processes.flatMap { process in
            process.context.publicRoutes.filter { $0.matches(request) }.map {
                ($0.path.replacing(/[{*]/, with: "~"), process.name)
            }
        }
        return matches.min { $0.path < $1.path }?.owner
    }
}
