package import Hummingbird

/// The first middleware of every router.
///
/// It wraps each error, so that Hummingbird's router passes it on to the host instead of responding itself. It also
/// percent-decodes path parameters.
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
