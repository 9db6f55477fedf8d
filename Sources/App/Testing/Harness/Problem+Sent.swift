extension Problem {
    /// Returns the problem that a caller receives for the error of a handler. An unexpected error is only logged.
    static func sent(for error: any Error, logger: Logger) -> Problem {
        var problem: Problem = ErrorMapper(translate: AppProblems.translate).problem(of: error, logger: logger, at: [:])
        problem.isBeforeWork = false
        problem.wasNotSent = false
        problem.localFailureClass = nil
        return problem
    }
}
