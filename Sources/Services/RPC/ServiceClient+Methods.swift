import ApusPlacement

/// The methods that send and receive JSON.
///
/// A 5xx `Problem` thrown by these methods names the failed service in `failedService`. If a handler rethrows that
/// `Problem`, that name is passed on in a response header, so the original caller learns where the failure began.
extension ServiceClient {
    /// Sends a GET request for `path` to `service`, and decodes the JSON response.
    ///
    /// - Throws: the `Problem` that the service responds with, or an error of `send`.
    public func get<Result: Decodable>(
        _ service: String, _ path: String, headers: [String: String] = [:], as type: Result.Type = Result.self
    ) async throws -> Result {
        try await call(service, ServiceRequest("GET", path, headers: Self.list(headers)))
    }

    /// Sends `body` as JSON in a POST request to `service`, and decodes the JSON response.
    ///
    /// - Parameter idempotencyKey: identifies the operation, and allows the client to retry the call.
    /// - Throws: the `Problem` that the service responds with, or an error of `send`.
    public func post<Body: Encodable, Result: Decodable>(
        _ service: String, _ path: String, body: Body, idempotencyKey: String? = nil, headers: [String: String] = [:],
        as type: Result.Type = Result.self
    ) async throws -> Result {
        var request = ServiceRequest("POST", path, headers: Self.list(headers), idempotencyKey: idempotencyKey)
        request.body = try JSONCoding.encode(body)
        return try await call(service, request)
    }

    /// Sends `body` as JSON in a PUT request to `service`, and decodes the JSON response.
    ///
    /// - Throws: the `Problem` that the service responds with, or an error of `send`.
    public func put<Body: Encodable, Result: Decodable>(
        _ service: String, _ path: String, body: Body, headers: [String: String] = [:],
        as type: Result.Type = Result.self
    ) async throws -> Result {
        var request = ServiceRequest("PUT", path, headers: Self.list(headers))
        request.body = try JSONCoding.encode(body)
        return try await call(service, request)
    }

    /// Sends a DELETE request for `path` to `service`, and decodes the JSON response.
    ///
    /// - Throws: the `Problem` that the service responds with, or an error of `send`.
    public func delete<Result: Decodable>(
        _ service: String, _ path: String, headers: [String: String] = [:], as type: Result.Type = Result.self
    ) async throws -> Result {
        try await call(service, ServiceRequest("DELETE", path, headers: Self.list(headers)))
    }

    /// - Parameter unwrap: converts a JSON-RPC response to the equivalent REST response.
    func call<Result: Decodable>(
        _ service: String, _ request: ServiceRequest, unwrap: (ServiceResponse) throws -> ServiceResponse = { $0 }
    ) async throws -> Result {
        var request = request
        if !request.headers.contains(where: { $0.name.lowercased() == "accept" }) {
            request.headers.append(("accept", "application/json"))
        }
        if request.body != nil { request.headers.append(("content-type", "application/json")) }
        do {
            return try unwrap(try await send(request, to: service)).value(from: service)
        } catch {
            throw blaming(service, for: error)
        }
    }

    /// Sets the `failedService` of a 5xx `Problem` to `service`, unless the problem already names a failed service.
    ///
    /// Suppose that this process serves partition 1 and routes a call to partition 2 of `service`. If `service` itself
    /// fails, the problem also gets the header `apus-failed-service`. When this process passes the problem on to its
    /// own callers, the header tells them not to count the failure against this process.
    @inline(never)
    func blaming(_ service: String, for error: any Error) -> any Error {
        guard var problem = error as? Problem, problem.status >= 500 else { return error }
        problem.failedService = problem.failedService ?? service
        if settings.partition != nil, PartitionRoute.current != nil, problem.failedService == service {
            problem.headers[ServiceResponse.failedServiceHeader] = Self.otherPartition(of: service)
        }
        return problem
    }

    private static func list(_ headers: [String: String]) -> [(name: String, value: String)] {
        headers.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }
}
