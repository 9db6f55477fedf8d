import ApusPrimitives

/// The reason why a policy rejected or gave up on a call, and when the caller can retry.
public struct ResilienceError: Error, Sendable {
    /// A machine-readable reason. More codes may be added, so a `switch` needs a `default`.
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// The deadline passed, or would have passed before the next attempt.
        public static let deadlineExceeded = Code(rawValue: "deadline-exceeded")
        /// One attempt had no response within its timeout; the deadline of the call has not passed.
        package static let attemptTimedOut = Code(rawValue: "attempt-timed-out")
        /// A circuit breaker rejected the call; nothing was sent.
        package static let circuitOpen = Code(rawValue: "circuit-open")
        /// The call failed and no further retry is allowed; `cause` is the error of the last attempt.
        package static let retriesExhausted = Code(rawValue: "retries-exhausted")
        /// The retry budget is used up; `cause` is the error of the last attempt.
        package static let retryBudgetExhausted = Code(rawValue: "retry-budget-exhausted")
        /// An adaptive breaker rejected the call; nothing was sent.
        public static let throttled = Code(rawValue: "throttled")
    }

    public var code: Code
    /// A human-readable description, with the policy's counts and limits.
    public var message: String
    /// The name of the policy that rejected or gave up on the call, for example "deadline" or a breaker's name.
    public var policy: String
    /// How long to wait before retrying; nil if unknown.
    public var retryAfter: Duration?
    /// The underlying error, if any.
    public var cause: (any Error)?

    public init(
        code: Code, message: String, policy: String, retryAfter: Duration? = nil, cause: (any Error)? = nil
    ) {
        self.code = code
        self.message = message
        self.policy = policy
        self.retryAfter = retryAfter
        self.cause = cause
    }
}

extension ResilienceError: CustomStringConvertible {
    public var description: String {
        var text = "\(policy): \(message) (\(code.rawValue))"
        if let retryAfter { text += ", retry in \(DurationText.rounded(retryAfter))" }
        // A `CancellationError` as the cause only shows that a timeout cancelled the work, so it is not printed.
        if let cause, !(cause is CancellationError) { text += ", cause: \(ErrorText.describe(cause))" }
        return text
    }
}
