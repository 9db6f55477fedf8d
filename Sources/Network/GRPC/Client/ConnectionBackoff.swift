import ApusResilience

/// The backoff between connection attempts (gRPC's `connection-backoff.md`).
public struct ConnectionBackoff: Hashable, Sendable {
    /// The wait after the first failure.
    public var initial: Duration
    public var multiplier: Double
    /// The fraction by which each wait is randomly lengthened or shortened: 0 to 1.
    public var jitter: Double
    public var maximum: Duration
    /// The minimum time that a connection attempt is given before it counts as failed.
    public var minimumConnectTimeout: Duration

    public init(
        initial: Duration = .seconds(1), multiplier: Double = 1.6, jitter: Double = 0.2,
        maximum: Duration = .seconds(120), minimumConnectTimeout: Duration = .seconds(20)
    ) {
        self.initial = max(initial, .zero)
        self.multiplier = max(multiplier, 1)
        self.jitter = min(max(jitter, 0), 1)
        self.maximum = max(maximum, self.initial)
        self.minimumConnectTimeout = max(minimumConnectTimeout, .milliseconds(1))
    }

    /// - Parameter failures: the number of consecutive failures, including this one; at least 1.
    package func delay(afterFailures failures: Int, using random: inout some RandomNumberGenerator) -> Duration {
        let delay = Backoff(from: initial, to: maximum, multiplier: multiplier).delay(afterFailures: failures)
        return delay * Double.random(in: (1 - jitter)...(1 + jitter), using: &random)
    }
}
