import ApusHosting
import ApusRPC
import ApusSQL
import Hummingbird
import Logging

/// Tells callers whether to try again after a database has failed: 503 if nothing was done, 502 if nobody knows.
struct DatabaseProblems: RouterMiddleware {
    typealias Context = ServiceContext

    let logger: Logger

    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        do { return try await next(request, context) } catch { throw answer(to: error, context.logger) }
    }

    /// Returns `service` with the same responses to its calls.
    func around(_ service: RPCService) -> RPCService {
        service.mappingErrors { answer(to: $0, logger) }
    }

    private func answer(to error: any Error, _ logger: Logger) -> any Error {
        guard let failure = error as? SQLError, failure.retry != .never || failure.code == .outcomeUnknown else {
            return error
        }
        logger.log(
            level: failure.retry == .soon ? .warning : .error, "the database failed", metadata: ["error": "\(error)"])
        return switch failure.retry {
        case .soon:
            Problem.busy(
                "The database of this service is busy or unavailable.", policy: "database", retryAfterSeconds: 1)
        case .afterRepair:
            Problem.busy("The database of this service needs repair.", policy: "database", retryAfterSeconds: 5)
        case .never:
            Problem.badGateway(
                "The database failed during a commit, which may have taken place. Retry with the same Idempotency-Key, or check first."
            )
        }
    }
}
