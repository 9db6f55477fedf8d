import HTTPTypes

/// Rejects a gateway's mirrored copy of a write with 403, because the original has already taken effect.
public struct MirroredWrites: RouterMiddleware {
    /// The request context of a `ServiceHost`.
    public typealias Context = ServiceContext

    private static let mark: HTTPField.Name = HTTPField.Name("apus-mirror")!
    private static let rejection: Problem = Problem(
        "mirrored-write", status: 403, title: "Mirrored Write", detail: "A mirrored request may only read.",
        headers: [mark.rawName: "refused"])

    /// Creates the middleware.
    public init() {}

    /// Throws `Problem` 403 for a mirrored request other than GET, HEAD or OPTIONS, and otherwise calls `next`.
    public func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        if request.headers.contains(Self.mark), ![.get, .head, .options].contains(request.method) {
            throw Self.rejection
        }
        return try await next(request, context)
    }
}
