import ApusPrimitives
import ApusResilience

/// The stored failures of a step of a saga or workflow. Times are in milliseconds since 1970.
///
/// `RetryPolicy.maxAttempts` limits the failures rather than the attempts that have begun, so that neither a restart
/// nor an unavailable peer uses up the attempts of a healthy step.
struct StepFailures: Hashable, Sendable, Codable {
    /// For a step without a deadline, the longest outage during which failures do not count as attempts.
    private static let maxFreeOutage: Duration = .seconds(60)
    /// Keeps a policy without backoff from retrying in a busy loop.
    private static let minOutageInterval: Duration = .milliseconds(500)

    /// The failures that count as attempts.
    private(set) var count: Int = 0
    /// The time since which the step's calls could not be sent; nil if its latest call was sent.
    private var outageStart: Int64?

    /// Records a failure, and returns whether it counts as an attempt.
    mutating func record(wasNotSent: Bool, hasDeadline: Bool, at now: Int64) -> Bool {
        outageStart = wasNotSent ? outageStart ?? now : nil
        if let outageStart, hasDeadline || now - outageStart < Self.maxFreeOutage.milliseconds { return false }
        count += 1
        return true
    }

    /// Keeps the lateness of a retry, as after a stop of the whole system, from counting as part of the outage.
    mutating func beginRetry(due: Int64?, at now: Int64) {
        outageStart = outageStart.map { $0 + max(0, now - (due ?? now)) }
    }

    /// Returns the backoff during an outage, or nil if there is none. It grows with the outage up to the policy's
    /// `maxDelay`, and shrinks towards the deadline so that the step does not give up early.
    func outageDelay(
        policy: RetryPolicy, deadline: Int64?, at now: Int64, using random: inout some RandomNumberGenerator
    ) -> Duration? {
        guard let outageStart else { return nil }
        let span = min(now - outageStart, deadline.map { $0 - now } ?? .max)
        let longest = max(min(span / 2, policy.maxDelay.milliseconds), Self.minOutageInterval.milliseconds)
        return .milliseconds(Int64.random(in: longest / 2...longest, using: &random))
    }
}
