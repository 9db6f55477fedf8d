import ApusPrimitives
import ApusResilience

/// Counts the failed attempts of a job, or of a saga or workflow step, toward `RetryPolicy.maxAttempts`.
///
/// Failures in the first `maxFreeOutage` of an outage (`FailureClass.outage`) are not counted, and neither are attempts
/// that a restart interrupted. All times are in milliseconds since 1970.
struct StepFailures: Hashable, Sendable, Codable {
    /// Once an outage has lasted this long, further failed attempts count against `RetryPolicy.maxAttempts`. This limit
    /// does not apply to a step that has a deadline: its failures during an outage never count.
    private static let maxFreeOutage: Duration = .seconds(60)
    /// The minimum backoff, before jitter, during an outage. Without it, a policy with no backoff would spin.
    private static let minOutageInterval: Duration = .milliseconds(500)

    /// The number of failures that count against `RetryPolicy.maxAttempts`.
    private(set) var count: Int = 0
    /// The start of the current outage; nil if the latest attempt failed for another reason.
    private var outageStart: Int64?

    /// Records that an attempt has failed with `error`, and returns what follows.
    ///
    /// - Parameter previousDelay: the backoff before the failed attempt; zero for the first attempt.
    mutating func verdict(on error: any Error, policy: RetryPolicy, previousDelay: Duration, at now: Int64)
        -> StepVerdict
    {
        let failure = FailureClass(of: error)
        let isCounted: Bool = record(isOutage: failure == .outage, hasDeadline: false, at: now)
        if failure == .permanent { return .failed }
        if failure == .programError { return .parked }
        var random = SystemRandomNumberGenerator()
        let requested: Duration = (error as? any ClassifiedError)?.retryAfter ?? .zero
        if !isCounted, let delay = outageDelay(policy: policy, deadline: nil, at: now, using: &random) {
            return .retry(after: max(delay, requested))
        }
        guard count < policy.maxAttempts else { return .exhausted }
        let delay: Duration = policy.delay(afterAttempt: count, previous: previousDelay, using: &random)
        return .retry(after: max(delay, requested))
    }

    /// Records a failure, and returns whether it counts against `RetryPolicy.maxAttempts`.
    mutating func record(isOutage: Bool, hasDeadline: Bool, at now: Int64) -> Bool {
        outageStart = isOutage ? outageStart ?? now : nil
        if let outageStart, hasDeadline || now - outageStart < Self.maxFreeOutage.milliseconds { return false }
        count += 1
        return true
    }

    /// Records that a retry begins. A retry can begin later than `due`, for example because no coordinator was running.
    /// That delay does not count towards the length of the current outage.
    mutating func beginRetry(due: Int64?, at now: Int64) {
        outageStart = outageStart.map { $0 + max(0, now - (due ?? now)) }
    }

    /// Returns the backoff during an outage, or nil if there is no outage. The backoff grows with the length of the
    /// outage up to the policy's `maxDelay`, and shrinks near the deadline so that more attempts fit before it.
    func outageDelay(
        policy: RetryPolicy, deadline: Int64?, at now: Int64, using random: inout some RandomNumberGenerator
    ) -> Duration? {
        guard let outageStart else { return nil }
        let span = min(now - outageStart, deadline.map { $0 - now } ?? .max)
        let longest = max(min(span / 2, policy.maxDelay.milliseconds), Self.minOutageInterval.milliseconds)
        return .milliseconds(Int64.random(in: longest / 2...longest, using: &random))
    }
}
