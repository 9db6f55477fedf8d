public import ApusPrimitives

extension RetryPolicy {
    /// The action to take after a failed attempt.
    public enum Next: Hashable, Sendable {
        /// Retry after this backoff.
        case wait(Duration)
        case giveUp(Reason)
    }

    /// Why there is no further attempt.
    public enum Reason: Hashable, Sendable {
        /// The error was classified as `.stop`.
        case notRetryable
        /// The attempt was the last that `maxAttempts` allows.
        case attemptsExhausted
        /// A backoff of this length would not end before the deadline.
        case deadline(wait: Duration)
        /// The error asked for a wait (for example with `Retry-After`) that is longer than `maxDelay`.
        case retryAfterTooLong(Duration)
        /// The shared retry budget is used up.
        case budgetExhausted(RetryBudget.Shortage)
    }

    /// Decides whether and when to retry after attempt number `n` (from 1) has failed.
    ///
    /// - Parameters:
    ///   - previous: the wait before attempt `n`; zero when there was none.
    ///   - remaining: the time until the deadline; nil without a deadline.
    public func next(
        afterAttempt n: Int, decision: RetryDecision, previous: Duration = .zero, remaining: Duration? = nil,
        using random: inout some RandomNumberGenerator
    ) -> Next {
        var asked = Duration.zero
        switch decision {
        case .stop: return .giveUp(.notRetryable)
        case .retry, .retryElsewhere: break
        case .retryAfter(let duration): asked = duration
        }
        guard n < maxAttempts else { return .giveUp(.attemptsExhausted) }
        guard asked <= maxDelay else { return .giveUp(.retryAfterTooLong(asked)) }
        let wait =
            decision == .retryElsewhere
            ? .zero : max(delay(afterAttempt: n, previous: previous, using: &random), asked)
        if let remaining, wait >= remaining { return .giveUp(.deadline(wait: wait)) }
        return .wait(wait)
    }

    /// Decides whether and when to retry, as `next(afterAttempt:decision:previous:remaining:using:)` does, and then
    /// charges the retry to `budget`, or gives up if `budget` is used up. A charge is never refunded.
    public func next(
        afterAttempt n: Int, decision: RetryDecision, previous: Duration = .zero, remaining: Duration? = nil,
        budget: inout RetryBudget, at now: MonotonicTime, using random: inout some RandomNumberGenerator
    ) -> Next {
        let next = next(
            afterAttempt: n, decision: decision, previous: previous, remaining: remaining, using: &random)
        guard case .wait = next, !budget.withdraw(at: now) else { return next }
        return .giveUp(.budgetExhausted(budget.shortage(at: now)))
    }
}
