import ApusHosting
import ApusRPC
import HTTPTypes
import Hummingbird
import Logging

/// Replaces the detail of a failed call to another service, which may name addresses and instances, before a buyer sees it.
struct PeerProblems: RouterMiddleware {
    typealias Context = ServiceContext

    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        do {
            return try await next(request, context)
        } catch var problem as Problem
            where problem.failedService != nil && problem.slug == nil && !request.uri.path.hasPrefix("/internal/")
        {
            // A 503 is routine in a rush.
            context.logger.log(
                level: problem.status == 503 ? .debug : .warning, "a call to another service failed",
                metadata: ["error": "\(problem)"])
            problem.detail = "A part of the shop is unavailable at the moment. Please try again shortly."
            throw problem
        }
    }
}
