public import ApusPrimitives

/// Limits the rate of calls, by delaying or rejecting them. It counts fractions of a permit exactly.
///
/// This struct has no clock or lock, and never sleeps. Call `acquire` with the current time, and then sleep for the
/// duration that it returns. Call `giveBack` only if that sleep is cancelled, not after a finished call. The methods
/// `wait` and `run` of `Locked<RateLimiter>` perform these steps for you.
public struct RateLimiter: Sendable {
    /// The name that identifies this limiter in the errors that it throws.
    public let name: String
    public private(set) var configuration: Configuration

    private var rate: LimitRate
    private var state: LimiterState

    /// Creates a limiter with all its permits available.
    public init(_ name: String = "rate limiter", configuration: Configuration) {
        self.name = name
        self.configuration = configuration
        rate = LimitRate(configuration)
        state = LimiterState(configuration.algorithm, rate)
    }

    /// Takes `permits` now, or reserves them for a later time.
    ///
    /// Waiting calls are served in the order of their arrival.
    ///
    /// - Parameters:
    ///   - permits: the number of permits to take. A request for 0 or fewer is always granted.
    ///   - deadline: the call is rejected if it would have to wait beyond this.
    /// - Returns: how long the caller must wait: zero, or up to the configuration's `maxWait`.
    /// - Throws: a `ResilienceError` with the code `.rateLimited`; no permits are taken then. Its `retryAfter` is the
    ///   time until this request would be granted if no other call came, or nil if `permits` exceeds the burst.
    public mutating func acquire(
        _ permits: Int = 1, at now: MonotonicTime, until deadline: Deadline? = nil
    ) throws(ResilienceError) -> Duration {
        guard permits > 0 else { return .zero }
        guard permits <= rate.burst else { throw tooMany(permits) }
        let allowedWait = rate.allowedWait(until: deadline, at: now)
        let wait = state.reserve(permits, rate, at: now, limit: allowedWait)
        if wait == 0 { return .zero }
        guard wait <= allowedWait else { throw rejection(permits, wait: wait, allowedWait: allowedWait) }
        return .nanoseconds(wait)
    }

    /// Gives back permits that were reserved in advance and will not be used.
    ///
    /// A later call can take over the reservation, and run at the reserved time instead of waiting longer. If no call
    /// does so in time, the permits are lost.
    ///
    /// - Parameter due: when the permits were to be used: the time passed to `acquire`, plus the wait that it returned.
    public mutating func giveBack(_ permits: Int = 1, due: MonotonicTime, at now: MonotonicTime) {
        state.giveBack(permits, rate, due: due, at: now)
    }

    /// Returns the number of permits available now.
    public func available(at now: MonotonicTime) -> Int {
        state.available(rate, at: now)
    }

    /// Changes the settings. Unused permits carry over, up to the new burst. A sliding window instead keeps its log of
    /// recent calls, unless the algorithm changes.
    ///
    /// Waiting calls have reserved future permits, and still run at their scheduled times. The limiter may forget these
    /// reservations and grant the same permits to new calls, so the rate can be exceeded briefly:
    /// - If the algorithm changes, all reservations are forgotten.
    /// - Otherwise, a token bucket or GCRA forgets the reservations that lie more than the new `maxWait` ahead.
    public mutating func reconfigure(_ configuration: Configuration, at now: MonotonicTime) {
        guard configuration != self.configuration else { return }
        let next = LimitRate(configuration)
        state.reconfigure(configuration.algorithm, from: rate, to: next, at: now)
        rate = next
        self.configuration = configuration
    }

    private func tooMany(_ permits: Int) -> ResilienceError {
        .rateLimited(by: name, tooMany: permits, configuration)
    }

    private func rejection(_ permits: Int, wait: Int64, allowedWait: Int64) -> ResilienceError {
        .rateLimited(by: name, configuration, permits: permits, wait: wait, allowedWait: allowedWait)
    }
}

extension LimitRate {
    /// Returns how long a call may wait, in nanoseconds.
    func allowedWait(until deadline: Deadline?, at now: MonotonicTime) -> Int64 {
        guard maxWait > 0, let deadline else { return maxWait }
        // Subtract 1 ns, because a call that waited until exactly its deadline would have no time left to run.
        return min(maxWait, max(deadline.remaining(at: now).nanoseconds - 1, 0))
    }
}

extension ResilienceError {
    static func rateLimited(
        by name: String, _ limit: RateLimiter.Configuration, permits: Int, wait: Int64, allowedWait: Int64
    ) -> ResilienceError {
        let delay = Duration.nanoseconds(wait)
        let asked = permits == 1 ? "the next permit" : "\(permits) permits"
        var text = "\(asked) in \(DurationText.rounded(delay))"
        if allowedWait < limit.maxWait.nanoseconds {
            text += ", after the deadline"
        } else if allowedWait > 0 {
            text += ", calls wait at most \(DurationText.rounded(limit.maxWait))"
        }
        return rateLimited(by: name, limit, text, retryAfter: .nanoseconds(wait - allowedWait))
    }

    static func rateLimited(
        by name: String, _ limit: RateLimiter.Configuration, _ text: String, retryAfter: Duration?
    ) -> ResilienceError {
        var rule = "\(limit.permits) in \(DurationText.rounded(limit.per))"
        if let burst = limit.burst { rule += ", with a burst of \(burst)" }
        return ResilienceError(
            code: .rateLimited, message: "\(text); the limit is \(rule)", policy: name, retryAfter: retryAfter)
    }

    static func rateLimited(by name: String, tooMany permits: Int, _ limit: RateLimiter.Configuration) -> Self {
        rateLimited(by: name, limit, "\(permits) permits requested in one call", retryAfter: nil)
    }
}

extension ResilienceError.Code {
    /// A rate limiter rejected the call; nothing was sent.
    package static let rateLimited = Self(rawValue: "rate-limited")
}
