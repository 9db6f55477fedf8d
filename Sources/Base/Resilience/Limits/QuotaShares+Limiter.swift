package import ApusPrimitives

extension QuotaShares {
    /// Takes `permits` from this instance's share, like `RateLimiter.acquire`. Returns how long the caller must wait.
    ///
    /// - Parameter retryAfter: the wait to suggest in the error, if this instance has no share at all.
    /// - Throws: a `ResilienceError` with the code `.rateLimited`.
    package mutating func acquire(
        _ permits: Int = 1, at now: MonotonicTime, until deadline: Deadline? = nil, retryAfter: Duration? = nil
    ) throws(ResilienceError) -> Duration {
        if let nextChange, now >= nextChange { apply(at: now) }
        demand.count(permits)
        if let wait = try limiter?.acquire(permits, at: now, until: deadline) { return wait }
        let why =
            switch standing(at: now) {
            case .stopped: "it is not running"
            case .starting: "the store has not responded yet"
            case .granted, .cautious, .alone: "the other instances use all of it"
            }
        throw ResilienceError(
            code: .rateLimited,
            message:
                "no share: \(why); the limit for all instances is \(configuration.permits) in \(DurationText.rounded(configuration.per))",
            policy: name, retryAfter: retryAfter)
    }

    /// Gives back unused permits that were reserved for the time `due`, like `RateLimiter.giveBack`.
    package mutating func giveBack(_ permits: Int = 1, due: MonotonicTime, at now: MonotonicTime) {
        limiter?.giveBack(permits, due: due, at: now)
    }

    /// Returns the rate at which this instance is asked for permits, in thousandths of a permit per period.
    ///
    /// Each call measures the rate since the previous call, and averages it with the previous result. So call this
    /// only once each time that the shares are recomputed.
    package mutating func measureDemand(at now: MonotonicTime) -> Int {
        demand.measure(per: configuration.per, at: now)
    }

    mutating func apply(at now: MonotonicTime) {
        nextChange = nextChange(after: now)
        guard let limit = limit(share: share(at: now)) else {
            limiter = nil
            return
        }
        if limiter != nil {
            limiter?.reconfigure(limit, at: now)
        } else {
            // Start with no permits, because the instance that had this share before may already have spent its burst.
            var fresh = RateLimiter(name, configuration: limit)
            _ = try? fresh.acquire(fresh.available(at: now), at: now)
            limiter = fresh
        }
    }

    private func limit(share: Int) -> RateLimiter.Configuration? {
        guard share > 0 else { return nil }
        let burst = Int128(configuration.burst ?? configuration.permits) * Int128(share) / Int128(total)
        // `share` is in thousandths of a permit, but a limiter needs whole permits. So a small share is expressed over
        // a longer period: 0.5 permits per second becomes 500 per 1,000 seconds. A large share keeps its period and is
        // rounded down to whole permits, so that `permits` does not get too large.
        let isLarge = share >= Self.unit * Self.unit
        return RateLimiter.Configuration(
            permits: isLarge ? share / Self.unit : share,
            per: isLarge ? configuration.per : configuration.per * Self.unit,
            // The burst must be at least one, or no permit could ever be taken.
            burst: max(Int(burst), 1), maxWait: configuration.maxWait)
    }
}

struct QuotaDemand: Sendable {
    private var asked = 0
    private var since: MonotonicTime
    private var average: Int?

    init(since: MonotonicTime) {
        self.since = since
    }

    mutating func count(_ permits: Int) {
        asked = min(asked + permits.clamped(to: 0...RateLimiter.Configuration.permitRange.upperBound), Self.most)
    }

    mutating func measure(per: Duration, at now: MonotonicTime) -> Int {
        let elapsed = (now - since).seconds
        guard elapsed > 0 else { return average ?? 0 }
        let rate = Double(asked) * Double(QuotaShares.unit) * per.seconds / elapsed
        let sample = Int(min(rate, Double(Self.most)))
        let value = average.map { ($0 + sample) / 2 } ?? sample
        (asked, since, average) = (0, now, value)
        return value
    }

    private static let most = 1_000_000_000_000
}
