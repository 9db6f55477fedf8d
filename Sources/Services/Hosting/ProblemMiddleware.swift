package import Hummingbird

/// The first middleware of every router.
///
/// The host turns every error into a `Problem` response, but Hummingbird's router would respond to some error types
/// first. So this middleware wraps each error in a `Thrown`, which the router lets through. It also percent-decodes
/// path parameters, which saves the cost of a second middleware.
package struct ProblemMiddleware: RouterMiddleware {
    package typealias Context = ServiceContext

    package init() {}

    package func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        do {
            guard let decoded = ParameterDecoding.decoded(context.parameters) else {
                return try await next(request, context)
            }
            var context = context
            context.coreContext.parameters = decoded
            return try await next(request, context)
        } catch {
            throw Thrown(error: error)
        }
    }
}

/// Wraps an error to carry it past Hummingbird's router, which would convert some error types to responses itself.
package struct Thrown: Error {
    package let error: any Error
}
