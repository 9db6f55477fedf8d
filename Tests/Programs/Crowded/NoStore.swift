import ApusApp

/// A minimal middleware, which adds one header.
struct NoStore: RouterMiddleware {
    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        var response: Response = try await next(request, context)
        response.headers[.cacheControl] = "no-store"
        return response
    }
}
