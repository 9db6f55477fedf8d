import ApusSecurity

/// The errors that only an application knows, and the problems that its hosts make of them. See `ErrorMapper`.
package enum AppProblems {
    /// Translates the errors of the database, an exceeded rate limit, too many logins, and large saga states and events.
    package static func translate(_ error: any Error, _ logger: Logger) -> any Error {
        if let error = error as? ResilienceError, error.code == .rateLimited {
            return Problem.tooManyRequests("The rate limit is exceeded.", retryAfter: error.retryAfter ?? .seconds(1))
        }
        if error is PasswordHasher.Overloaded {
            return Problem.unavailable("Too many passwords are being checked.", retryAfter: .seconds(1))
        }
        if let error = error as? SagaError, error.code == .tooLarge {
            return Problem(status: 413, detail: error.message)
        }
        if let error = error as? MessagingError, error.code == .tooLarge {
            return Problem(status: 413, detail: "An event is too large: \(error.message).")
        }
        if let error = error as? SagaError, error.code == .overloaded {
            return Problem.unavailable(error.message, policy: "sagas", retryAfter: .seconds(1))
        }
        guard (error as? SQLError)?.code == .uniqueViolation else {
            return DatabaseProblems.problem(for: error, logger)
        }
        logger.info("a request has a duplicate key", metadata: ["error": "\(error)"])
        return Problem("duplicate-key", status: 409, title: "Duplicate Key", detail: "This already exists.")
    }

    /// Is like `translate`, for the public port, whose clients must not learn the addresses of peers.
    static func translateForClients(_ error: any Error, _ logger: Logger) -> any Error {
        let error: any Error = translate(error, logger)
        guard var problem = error as? Problem, problem.failedService != nil, problem.slug == nil else { return error }
        // A 503 is routine under overload.
        logger.log(
            level: problem.status == 503 ? .debug : .warning, "a call to another service failed",
            metadata: ["error": "\(problem)"])
        problem.detail = "A part of the application is unavailable."
        problem.upstreamStatus = nil
        problem.extensions[OwnerProblems.member] = nil
        return problem
    }
}
