import ApusHosting
import ApusRPC
import Hummingbird
import Logging

/// Maps database failures to responses: 409, 413 or 422 if the values of the request cannot be stored, 503 if nothing was done,
/// and 502 if the outcome is unknown.
///
/// The hosts of an `App` do this by themselves. Add it to the router of a `ServiceHost`, or inside a middleware that must see the result.
struct DatabaseProblems: RouterMiddleware {
    /// The request context of a `ServiceHost`.
    typealias Context = ServiceContext

    /// Creates the middleware, which logs to the logger of each request.
    init() {}

    /// Calls `next`, and rethrows a database failure as a `Problem`.
    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        do { return try await next(request, context) } catch { throw Self.problem(for: error, context.logger) }
    }

    /// The details name no table or constraint, which only the log shows.
    private static func problem(forValues code: SQLError.Code) -> Problem? {
        switch code {
        case .foreignKeyViolation:
            Problem(
                "foreign-key", status: 409, title: "Foreign Key Violation",
                detail: "This refers to something that does not exist, or something else still refers to it.")
        case .constraintViolation: Problem.conflict("This conflicts with the stored data.")
        case .checkViolation: Problem.unprocessable("A value is not allowed.")
        case .notNullViolation: Problem.unprocessable("A required value is missing.")
        case .invalidValue:
            Problem.unprocessable("A value cannot be stored, such as too many digits, or the character U+0000.")
        case .tooBig: Problem(status: 413, detail: "A value or a list is too long for the database.")
        default: nil
        }
    }

    static func problem(for error: any Error, _ logger: Logger) -> any Error {
        if (error as? SQLError)?.code == .invalidCursor { return Problem.badRequest("The cursor is not valid here.") }
        if let failure = error as? SQLError, !failure.isProgramError,
            var problem = Self.problem(forValues: failure.code)
        {
            // As a 500, one client's input would count towards the breaker that all callers share.
            logger.info("the values of a request cannot be stored", metadata: ["error": "\(error)"])
            // Background work retries the database's rejections, so it must recognize those without a slug too.
            if problem.slug == nil { problem.extensions["policy"] = .string(Problem.databasePolicy) }
            return problem
        }
        if let failure = error as? SQLError, failure.code == .resultTooLarge {
            // This is no 500 for the same reason, but only the operator or the programmer can help.
            logger.error("a query returns too much", metadata: ["error": "\(error)"])
            return Problem("result-too-large", status: 422, title: "Result Too Large", detail: failure.message)
        }
        guard let failure = error as? SQLError, failure.retry != .never || failure.code == .outcomeUnknown else {
            return error
        }
        logger.log(
            level: failure.retry == .soon ? .warning : .error, "the database failed", metadata: ["error": "\(error)"])
        return switch failure.retry {
        case .soon:
            Problem.unavailable(
                "The database of this service is busy or unavailable.", policy: Problem.databasePolicy,
                retryAfter: .seconds(1))
        case .afterRepair:
            Problem.unavailable(
                "The database of this service needs repair.", policy: Problem.databasePolicy, retryAfter: .seconds(5))
        case .never:
            Problem.badGateway(
                "The database failed during a commit, which may have taken place. Retry with the same Idempotency-Key, or check first."
            )
        }
    }
}
