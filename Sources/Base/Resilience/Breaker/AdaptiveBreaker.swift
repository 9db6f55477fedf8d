public import ApusPrimitives

/// A breaker that rejects only a fraction of calls. The fraction grows with the service's failure rate.
///
/// This is the client-side throttling of Google's "Site Reliability Engineering" (2016), chapter 21, "Handling
/// Overload". A call is rejected with the probability `max(0, (requests − k × accepts) / (requests + 1))` over a
/// window. `accepts` counts the successful calls, and `requests` counts all calls, including those rejected here. The
/// setting `k` is the number of requests per success above which rejections begin.
///
/// The formula alone recovers slowly after an outage. So one call is always admitted in each `probeInterval`. Also,
/// while calls keep succeeding, the probability falls linearly to zero over the `recovery` period. After a new failure,
/// the full formula applies again. The breaker reads no clock and no random source; its owner passes both in.
public struct AdaptiveBreaker: Sendable {
    public typealias Outcome = CircuitBreaker.Outcome

    /// Permission for one call.
    public struct Permit: Hashable, Sendable {
        let started: MonotonicTime
    }

    struct Counts: Hashable, Sendable, AdditiveArithmetic {
        var requests = 0
        var accepts = 0

        static let zero = Counts()

        static func + (left: Counts, right: Counts) -> Counts {
            Counts(requests: left.requests + right.requests, accepts: left.accepts + right.accepts)
        }

        static func - (left: Counts, right: Counts) -> Counts {
            Counts(requests: left.requests - right.requests, accepts: left.accepts - right.accepts)
        }
    }

    /// A snapshot of a breaker's counts and rejection probability.
    public struct Numbers: Hashable, Sendable {
        /// The number of completed or rejected calls in the window.
        public let requests: Int
        /// The requests in the window that succeeded.
        public let accepts: Int
        /// The probability that a call is rejected: 0 to 1.
        public let rejectionProbability: Double
    }

    static let buckets = 20

    /// The name that identifies this breaker in the errors that it throws.
    public let name: String
    public private(set) var configuration: Configuration
    private var window: TimeWindow<Counts>
    /// When the last call was admitted; nil before the first.
    private var lastPass: MonotonicTime?
    /// When the current run of successes began; nil if there is no such run.
    private var healthySince: MonotonicTime?

    public init(_ name: String = "adaptive breaker", configuration: Configuration = Configuration()) {
        self.name = name
        self.configuration = configuration
        window = TimeWindow(configuration.window, buckets: Self.buckets)
    }

    public func numbers(at now: MonotonicTime) -> Numbers {
        let counts = window.total(at: now)
        return Numbers(
            requests: counts.requests, accepts: counts.accepts,
            rejectionProbability: probability(counts, at: now))
    }

    /// Asks for permission to make a call now.
    ///
    /// - Throws: `ResilienceError` `.throttled`. Its `retryAfter` is the time until a trial call is allowed.
    package mutating func acquire(
        at now: MonotonicTime, using random: inout some RandomNumberGenerator
    ) throws(ResilienceError) -> Permit {
        let counts = window.total(at: now)
        let probability = probability(counts, at: now)
        if probability > 0, Double.random(in: 0..<1, using: &random) < probability {
            let waited = lastPass.map { now - $0 } ?? configuration.probeInterval
            if waited < configuration.probeInterval {
                window.add(Counts(requests: 1), at: now)
                throw rejection(counts, probability, wait: configuration.probeInterval - waited)
            }
        }
        lastPass = now
        return Permit(started: now)
    }

    /// Records the outcome of the call that got `permit`. Call this once for each permit.
    public mutating func record(_ permit: Permit, _ outcome: Outcome, at now: MonotonicTime) {
        switch outcome {
        case .ignored: return
        case .success:
            window.add(Counts(requests: 1, accepts: 1), at: now)
            let since = healthySince ?? now
            healthySince = since
            guard now - since >= configuration.recovery, probability(window.total, healthyFor: .zero) > 0 else {
                return
            }
            window.removeAll()
        case .failure:
            window.add(Counts(requests: 1), at: now)
            // A failure interrupts the recovery, but only if the call started after the recovery began. An older call
            // does not show that the service is failing again.
            if let since = healthySince, permit.started >= since { healthySince = nil }
        }
    }

    /// Changes the settings; the counts are kept.
    package mutating func reconfigure(_ configuration: Configuration, at now: MonotonicTime) {
        if configuration.window != self.configuration.window {
            window = window.resized(to: configuration.window, buckets: Self.buckets, at: now)
        }
        self.configuration = configuration
    }

    private func probability(_ counts: Counts, at now: MonotonicTime) -> Double {
        probability(counts, healthyFor: healthySince.map { now - $0 } ?? .zero)
    }

    private func probability(_ counts: Counts, healthyFor time: Duration) -> Double {
        guard counts.requests >= configuration.minimumCalls else { return 0 }
        let excess = Double(counts.requests) - configuration.k * Double(counts.accepts)
        guard excess > 0 else { return 0 }
        let share = time <= .zero ? 1 : max(1 - time.seconds / configuration.recovery.seconds, 0)
        return excess / Double(counts.requests + 1) * share
    }

    private func rejection(_ counts: Counts, _ probability: Double, wait: Duration) -> ResilienceError {
        let percent = (probability * 1_000).rounded() / 10
        return ResilienceError(
            code: .throttled,
            message:
                "\(counts.accepts) of the last \(counts.requests) requests were accepted, \(percent) % are rejected; "
                + "the next is admitted in any case in \(DurationText.rounded(wait))",
            policy: name, retryAfter: wait)
    }
}
