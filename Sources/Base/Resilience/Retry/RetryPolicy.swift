import ApusPrimitives

/// The number of attempts for a call, and the backoff between them.
///
/// `run` runs a call with retries, and `next` only decides whether and when to retry. The backoff follows M. Brooker,
/// "Exponential Backoff And Jitter" (AWS Architecture Blog, 2015).
public struct RetryPolicy: Hashable, Sendable {
    /// How the backoff is randomized, so that clients that failed together do not retry together.
    public enum Jitter: String, Hashable, Sendable, CaseIterable {
        /// No randomization: the wait after attempt n is exactly `baseDelay × multiplier^(n-1)`, up to `maxDelay`.
        case none
        /// A random delay between 0 and the exponential backoff.
        case full
        /// A random delay from `baseDelay` to three times the previous delay, up to `maxDelay`; `multiplier` is unused.
        case decorrelated
    }

    /// The maximum number of attempts, including the first; at least 1. `Int.max` retries indefinitely.
    public let maxAttempts: Int
    /// The wait after the first attempt; not negative.
    public let baseDelay: Duration
    /// The factor by which the wait grows after each attempt; at least 1.
    public let multiplier: Double
    /// The longest wait; at least `baseDelay`.
    public let maxDelay: Duration
    public let jitter: Jitter

    /// Clamps values that are out of range, so that a bad setting cannot crash a service.
    public init(
        maxAttempts: Int = 3, baseDelay: Duration = .seconds(1), multiplier: Double = 2,
        maxDelay: Duration = .seconds(30), jitter: Jitter = .none
    ) {
        self.maxAttempts = max(maxAttempts, 1)
        self.baseDelay = max(baseDelay, .zero)
        self.multiplier = multiplier >= 1 ? multiplier : 1
        self.maxDelay = max(maxDelay, self.baseDelay)
        self.jitter = jitter
    }

    /// A policy of three attempts, which waits 1 s before the second and 2 s before the third.
    public static let classic = RetryPolicy()

    /// A policy of one attempt, which never retries.
    public static let never = RetryPolicy(maxAttempts: 1)

    /// Returns the backoff after attempt number `n` (from 1) has failed, ignoring `maxAttempts` and any deadline.
    ///
    /// - Parameter previous: the wait before attempt `n`, for decorrelated jitter; zero when there was none.
    public func delay(
        afterAttempt n: Int, previous: Duration = .zero, using random: inout some RandomNumberGenerator
    ) -> Duration {
        switch jitter {
        case .none: return backoff(afterAttempt: n)
        case .full: return .nanoseconds(Int64.random(in: 0...backoff(afterAttempt: n).nanoseconds, using: &random))
        case .decorrelated:
            let low = baseDelay.nanoseconds
            let (tripled, overflow) = max(previous, baseDelay).nanoseconds.multipliedReportingOverflow(by: 3)
            let high = overflow ? Int64.max : tripled
            return min(.nanoseconds(Int64.random(in: low...high, using: &random)), maxDelay)
        }
    }

    private func backoff(afterAttempt n: Int) -> Duration {
        Backoff(from: baseDelay, to: maxDelay, multiplier: multiplier).delay(afterFailures: n)
    }
}
