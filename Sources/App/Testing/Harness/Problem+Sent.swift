import HTTPTypes

extension Problem {
    /// Returns the problem that a caller receives for the error of a handler. An unexpected error is only logged.
    static func sent(for error: any Error, logger: Logger) -> Problem {
        switch error {
        case var problem as Problem:
            problem.isBeforeWork = false
            problem.wasNotSent = false
            return problem
        case let error as ResilienceError where error.code == .deadlineExceeded:
            return .timeout("The deadline passed before there was a response.")
        case is ResilienceError, is CancellationError:
            return .unavailable("The call was rejected or cancelled.", retryAfter: .seconds(1))
        case let error as DecodingError:
            return Problem(error)
        case let error as any HTTPResponseError:
            var problem = Problem(status: error.status.code, detail: (error as? HTTPError)?.body)
            for field in (error as? HTTPError)?.headers ?? [:] {
                problem.headers[field.name.canonicalName] = field.value
            }
            return problem
        default:
            logger.error("a handler failed", metadata: ["error": "\(error)"])
            return .internalError()
        }
    }
}
