import ApusConfig
import ApusHosting
import ApusJSON
import Hummingbird

struct ConfigErrorMiddleware: RouterMiddleware {
    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        do {
            return try await next(request, context)
        } catch let error as ConfigError {
            throw Problem(error)
        }
    }
}

extension Problem {
    init(_ error: ConfigError) {
        let detail = error.description
        switch error.code {
        case .invalid: self = .badRequest(detail)
        case .unauthenticated: self = .unauthorized(detail)
        case .denied: self = .forbidden(detail)
        case .notFound: self = .notFound(detail)
        case .conflict: self = .conflict(detail)
        default: self.init(status: 500, detail: detail)
        }
    }
}
