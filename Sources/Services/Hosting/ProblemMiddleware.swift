import ApusRPC
package import Hummingbird

/// The first middleware of every router: takes the errors of Hummingbird and of the handlers before the router makes
/// answers of its own format of them. It decodes the parameters too, since every further middleware costs copies of request
/// and context.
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

/// Carries an error past the router, which would answer some kinds by itself.
package struct Thrown: Error {
    package let error: any Error
}
