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

    /// Adds routes that need no token.
    var open: ConsulRoutes { ConsulRoutes(router: router, datacenter: datacenter, tokens: nil) }

    func get(_ path: String, _ handler: @escaping Handler) { on(.get, path, handler) }

    /// A PUT that is answered without a body.
    func command(_ path: String, _ handler: @escaping @Sendable (ConsulCall) async throws -> Void) {
        on(.put, path) { call in
            try await handler(call)
            return Response(status: .ok)
        }
    }

    func on(_ method: HTTPRequest.Method, _ path: String, _ handler: @escaping Handler) {
        router.on(RouterPath("/v1/" + path), method: method) { [datacenter, tokens] request, context -> Response in
            do {
                try request.refuseWebPages()
                try tokens?.require(
                    request.query("token")?.unlessEmpty ?? request.field("X-Consul-Token") ?? request.registryToken)
                return try await handler(ConsulCall(request, context, datacenter: datacenter))
            } catch let problem as Problem {
                return .text(problem.detail ?? problem.title, status: .init(code: problem.status))
            } catch let error as CoordinationError {
                let status: HTTPResponse.Status = error.code == .invalidRequest ? .badRequest : .serviceUnavailable
                return .text("Coordination store: \(error.code.rawValue): \(error.message)", status: status)
            }
        }
    }
}

extension Response {
    /// With the headers of a blocking query; the Go client requires all three.
    func indexed(_ index: Int64) -> Response {
        var response = self
        for (name, value) in [("Index", "\(max(index, 1))"), ("KnownLeader", "true"), ("LastContact", "0")] {
            if let name = HTTPField.Name("X-Consul-\(name)") { response.headers[name] = value }
        }
        return response
    }
}
