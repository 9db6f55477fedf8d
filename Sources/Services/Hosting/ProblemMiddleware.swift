package import Hummingbird

/// The first middleware of every router. Hummingbird would turn some errors into responses itself, but they must become
/// `Problem` responses. So this middleware hides each error from Hummingbird by wrapping it in a `Thrown`. It also
/// percent-decodes path parameters, which saves the cost of a second middleware.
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
