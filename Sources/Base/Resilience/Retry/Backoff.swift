import ApusPrimitives

/// Exponential backoff: `initial × multiplier^(failures - 1)`, up to a maximum.
public struct Backoff: Sendable {
    private let initial: Duration
    private let maxDelay: Duration
    private let multiplier: Double
    private var failures: Int = 0

    /// - Parameter multiplier: at least 1.
    public init(from initial: Duration, to maxDelay: Duration, multiplier: Double = 2) {
        self.initial = initial
        self.maxDelay = maxDelay
        self.multiplier = multiplier
    }

    /// - Parameter failures: the number of consecutive failures, from 1. Large counts do not overflow.
    package func delay(afterFailures failures: Int) -> Duration {
        guard initial > .zero else { return .zero }
        let limit = maxDelay.nanoseconds
        let delay = Double(initial.nanoseconds) * power(multiplier, max(failures, 1) - 1)
        return delay < Double(limit) ? .nanoseconds(Int64(delay)) : .nanoseconds(limit)
    }

    /// Returns the backoff multiplied by a random factor in the range `jitter`, so that clients that failed together do
    /// not retry at the same time.
    package func delay(afterFailures failures: Int, jitter: ClosedRange<Double>) -> Duration {
        delay(afterFailures: failures) * Double.random(in: jitter)
    }

    /// Counts one more failure and returns the time to wait before the next attempt.
    public mutating func next() -> Duration {
        failures += 1
        return delay(afterFailures: failures)
    }

    /// Uses exponentiation by squaring, so that large failure counts stay cheap.
    private func power(_ base: Double, _ exponent: Int) -> Double {
        var result = 1.0
        var square = base
        var rest = exponent
        while rest > 0 {
            if rest & 1 == 1 { result *= square }
            square *= square
            rest >>= 1
        }
        return result
    }
}
