import ApusCoordination
import ApusHosting
import ApusJSON
import HTTPTypes
import Hummingbird

/// Adds routes below `/v1` whose errors are plain text, which Consul's clients show as it is.
struct ConsulRoutes {
    typealias Handler = @Sendable (ConsulCall) async throws -> Response

    let router: Router<ServiceContext>
    let datacenter: String
    let tokens: RegistryTokens?
    let rejections: RejectionLog

    /// The same routes without the token check.
    var open: ConsulRoutes { ConsulRoutes(router: router, datacenter: datacenter, tokens: nil, rejections: rejections) }

    func get(_ path: String, _ handler: @escaping Handler) { on(.get, path, handler) }

    /// Adds a PUT route whose response has no body.
    func command(_ path: String, _ handler: @escaping @Sendable (ConsulCall) async throws -> Void) {
        on(.put, path) { call in
            try await handler(call)
            return Response(status: .ok)
        }
    }

    /// A `:name` at the end of `path` is the rest of the URL's path, because clients do not escape slashes.
    func on(_ method: HTTPRequest.Method, _ path: String, _ handler: @escaping Handler) {
        let depth: Int = path.split(separator: "/").count
        let pattern: String = path.replacing(":name", with: "**")
        router.on(RouterPath("/v1/" + pattern), method: method) {
            [datacenter, tokens, rejections] request, context -> Response in
            let problem: Problem
            do {
                try request.rejectWebPages()
                try tokens?.require(
                    request.query("token")?.unlessEmpty ?? request.field("X-Consul-Token") ?? request.registryToken)
                return try await handler(ConsulCall(request, context, datacenter: datacenter, nameDepth: depth))
            } catch let thrown as Problem {
                problem = thrown
            } catch let error as CoordinationError {
                problem = Problem(
                    status: error.code == .invalidRequest ? 400 : 503,
                    detail: "Coordination store: \(error.code.rawValue): \(error.message)")
            }
            rejections.record(problem, request, context)
            return .text(problem.detail ?? problem.title, status: .init(code: problem.status))
        }
    }
}

extension Response {
    /// Adds the headers of a blocking query; the Go client requires all three.
    func indexed(_ index: Int64) -> Response {
        var response = self
        for (name, value) in [("Index", "\(max(index, 1))"), ("KnownLeader", "true"), ("LastContact", "0")] {
            if let name = HTTPField.Name("X-Consul-\(name)") { response.headers[name] = value }
        }
        return response
    }
}
