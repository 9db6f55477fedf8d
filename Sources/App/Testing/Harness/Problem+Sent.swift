import ApusPrimitives

extension Problem {
    /// Returns the problem that a caller receives for the error of a handler. An unexpected error is only logged.
    static func sent(for error: any Error, logger: Logger) -> Problem {
        if error is CancellationError { return .unavailable("The call was cancelled.", retryAfter: .seconds(1)) }
        guard var problem = Problem(thrown: error) else {
            logger.error("a handler failed", metadata: ["error": "\(ErrorText.describe(error))"])
            return .internalError()
        }
        problem.isBeforeWork = false
        problem.wasNotSent = false
        problem.localFailureClass = nil
        return problem
    }
}
