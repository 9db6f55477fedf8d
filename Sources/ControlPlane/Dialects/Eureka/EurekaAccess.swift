import ApusHosting
import ApusJSON
import Hummingbird

/// Requires the registry's token as the password, which Eureka's clients take from the server's URL.
struct EurekaAccess: RouterMiddleware {
    let tokens: RegistryTokens?

    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        try request.rejectWebPages()
        if let tokens, !tokens.contains(request.registryToken) {
            // Some clients send their password only after this challenge.
            throw Problem.unauthorized(
                "The registry needs a valid token as the password.", challenge: #"Basic realm="Apus""#)
        }
        return try await next(request, context)
    }
}
