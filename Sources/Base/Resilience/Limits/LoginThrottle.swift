package import ApusPrimitives

/// Slows down password guessing. After a few failed logins, an account must wait between attempts. Each further failure
/// doubles the wait.
///
/// An attempt counts as failed from its start until it succeeds. An attacker therefore gains no extra guesses by
/// sending many attempts concurrently. The caller passes in the current time.
public struct LoginThrottle: Sendable {
    /// How many logins may fail before an account has to wait between attempts, and how long those waits are.
    public struct Limits: Hashable, Sendable {
        /// The number of failed attempts after which the backoff begins.
        public var freeFailures = 5
        var initialBackoff = Duration.seconds(1)
        /// The longest backoff.
        public var maxPause = Duration.seconds(300)
        /// Failures are forgotten when there has been none for this long.
        var memory = Duration.seconds(900)

        /// Creates the default limits: five free failures, and a backoff of at most five minutes.
        public init() {}
    }

    /// The maximum number of tracked accounts. Beyond it, the one with the oldest failure is evicted.
    package static let maxAccounts = 10_000

    private struct Record {
        var failures: Int
        var lastFailure: MonotonicTime
        var blockedUntil: MonotonicTime
        var order: UInt64
    }

    private var records: [String: Record] = [:]
    /// The accounts by time of failure, oldest first. If an account appears twice, only its latest entry counts.
    private var queue: [(order: UInt64, account: String)] = []
    private var nextOrder: UInt64 = 0

    package init() {}

    package var accountCount: Int { records.count }

    package func backoff(of account: String, at now: MonotonicTime) -> Duration? {
        records[account].flatMap { now < $0.blockedUntil ? $0.blockedUntil - now : nil }
    }

    /// Starts a login attempt, which counts as failed until `succeed` or `abandon` is called.
    /// - Returns: nil if the attempt has started, or else how much longer the account is blocked.
    package mutating func begin(_ account: String, limits: Limits, at now: MonotonicTime) -> Duration? {
        var record = records[account] ?? Record(failures: 0, lastFailure: now, blockedUntil: .zero, order: 0)
        if now - record.lastFailure >= limits.memory { record.failures = 0 }
        if record.failures > 0, now < record.blockedUntil { return record.blockedUntil - now }
        record.failures += 1
        record.lastFailure = now
        record.blockedUntil = now + Self.backoffDuration(after: record.failures, limits: limits)
        nextOrder += 1
        record.order = nextOrder
        records[account] = record
        queue.append((nextOrder, account))
        trim()
        return nil
    }

    mutating func succeed(_ account: String) {
        records[account] = nil
    }

    /// Stops counting a login attempt as a failure. Call it if the password could not be checked because of an error.
    package mutating func abandon(_ account: String) {
        guard var record = records[account] else { return }
        record.failures -= 1
        guard record.failures > 0 else {
            records[account] = nil
            return
        }
        // `begin` counted this attempt as a failure in advance, which may have blocked the account. Lift that block.
        record.blockedUntil = .zero
        records[account] = record
    }

    private static func backoffDuration(after failures: Int, limits: Limits) -> Duration {
        let excess = failures - limits.freeFailures
        guard excess >= 0 else { return .zero }
        return Backoff(from: limits.initialBackoff, to: limits.maxPause).delay(afterFailures: excess + 1)
    }

    private mutating func trim() {
        if queue.count > 2 * Self.maxAccounts {
            queue.removeAll { records[$0.account]?.order != $0.order }
        }
        while records.count > Self.maxAccounts, let oldest = queue.first {
            queue.removeFirst()
            if records[oldest.account]?.order == oldest.order { records[oldest.account] = nil }
        }
    }
}
