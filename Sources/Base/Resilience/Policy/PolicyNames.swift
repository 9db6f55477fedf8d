import ApusPrimitives

/// The precomputed names of a policy's stages, such as "payment breaker", for use in errors.
struct PolicyNames: Sendable {
    let policy: String
    let deadline: String
    let rateLimit: String
    let loadShedding: String
    let bulkhead: String
    let retry: String
    let retryBudget: String
    let hedge: String
    let breaker: String
    let adaptiveBreaker: String
    let attemptTimeout: String
    let fallback: String

    init(_ policy: String) {
        self.policy = policy
        deadline = "\(policy) deadline"
        rateLimit = "\(policy) rate limit"
        loadShedding = "\(policy) load shedding"
        bulkhead = "\(policy) bulkhead"
        retry = "\(policy) retry"
        retryBudget = "\(policy) retry budget"
        hedge = "\(policy) hedge"
        breaker = "\(policy) breaker"
        adaptiveBreaker = "\(policy) adaptive breaker"
        attemptTimeout = "\(policy) attempt timeout"
        fallback = "\(policy) fallback"
    }

    func areOf(_ error: any Error) -> Bool {
        guard let policy = (error as? ResilienceError)?.policy else { return false }
        return policy == attemptTimeout || policy == deadline
    }

    /// Returns the error of an attempt: `cause` if the attempt ended in time, or else a timeout error wrapping `cause`.
    func error(
        of call: PolicyCall, _ lateness: PolicyCall.Lateness, _ cause: (any Error)?, at now: MonotonicTime
    ) -> any Error {
        switch lateness {
        case .inTime: return cause ?? CancellationError()
        case .callTooLate:
            var error = (call.deadline ?? Deadline(expires: now)).error(at: now, cause: cause)
            error.policy = deadline
            return error
        case .attemptTooLate:
            return ResilienceError(
                code: .attemptTimedOut,
                message:
                    "attempt \(call.attempts) had no response within \(DurationText.rounded(call.attemptTimeout ?? .zero))",
                policy: attemptTimeout, cause: cause)
        }
    }
}
