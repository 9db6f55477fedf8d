/// Hides the detail of a failed call to a peer from clients, since it may name addresses and instances, and logs it instead.
///
/// Paths below `/internal/` keep the detail.
public struct PeerProblems: RouterMiddleware {
    /// The request context of a `ServiceHost`.
    public typealias Context = ServiceContext

    private let detail: String

    /// Creates the middleware. Clients get `detail` in place of the original text.
    public init(detail: String) {
        self.detail = detail
    }

    /// Calls `next`, and rethrows the `Problem` of a failed peer call with its detail replaced.
    public func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        do {
            return try await next(request, context)
        } catch {
            throw request.uri.path.hasPrefix("/internal/") ? error : Self.hiding(error, behind: detail, context.logger)
        }
    }

    static func hiding(_ error: any Error, behind detail: String, _ logger: Logger) -> any Error {
        guard var problem = error as? Problem, problem.failedService != nil, problem.slug == nil else { return error }
        // A 503 is routine under overload.
        logger.log(
            level: problem.status == 503 ? .debug : .warning, "a call to another service failed",
            metadata: ["error": "\(problem)"])
        problem.detail = detail
        problem.upstreamStatus = nil
        return problem
    }
}
