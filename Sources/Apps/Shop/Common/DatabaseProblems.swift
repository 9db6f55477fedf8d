import ApusHosting
import ApusRPC
import ApusSQL
import Hummingbird
import Logging

/// Answers 503 where a database says that the same request may work a moment later.
struct DatabaseProblems: RouterMiddleware, RPCMiddleware {
    typealias Context = ServiceContext

    let logger: Logger

    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        do { return try await next(request, context) } catch { throw answer(to: error, context.logger) }
    }

    func run<Answer: Sendable>(
        _ method: RPCSignature, _ call: @escaping @Sendable () async throws -> Answer
    ) async throws -> Answer {
        do { return try await call() } catch { throw answer(to: error, logger) }
    }

    private func answer(to error: any Error, _ logger: Logger) -> any Error {
        guard (error as? SQLError)?.retry == .soon else { return error }
        logger.warning("the database is busy", metadata: ["error": "\(error)"])
        return Problem.busy("The database of this service is busy.", policy: "database", retryAfterSeconds: 1)
    }
}
