import ApusPrimitives

/// The state of one rate limiter. Its settings are passed to each method, so that many limiters can share them.
struct LimiterState: Sendable {
    private enum Algorithm: Sendable {
        case tokenBucket(TokenBucket)
        case gcra(GCRA)
        case slidingWindow(SlidingWindowLimit)
    }

    private var algorithm: Algorithm
    private var cancelled = CancelledReservations()

    init(_ choice: RateLimiter.Algorithm, _ rate: LimitRate) {
        algorithm =
            switch choice {
            case .tokenBucket: .tokenBucket(TokenBucket(full: rate))
            case .gcra: .gcra(GCRA())
            case .slidingWindow: .slidingWindow(SlidingWindowLimit())
            }
    }

    /// Returns how many nanoseconds a call must wait for `count` permits. The permits are reserved unless the wait is
    /// longer than `limit` nanoseconds. `count` must not exceed `rate.burst`.
    mutating func reserve(_ count: Int, _ rate: LimitRate, at now: MonotonicTime, limit: Int64) -> Int64 {
        guard !cancelled.isEmpty else { return take(count, rate, at: now, limit: limit) }
        let dryRun: Int64 = -1
        let wait = take(count, rate, at: now, limit: dryRun)
        let before = limit < wait ? limit + 1 : wait
        if wait > 0, let sooner = cancelled.take(count, at: now, before: before) { return sooner }
        return wait <= limit ? take(count, rate, at: now, limit: limit) : wait
    }

    /// Makes reserved permits available to later calls, after the call that waited for them was cancelled. `due` is the
    /// time for which the permits were reserved.
    mutating func giveBack(_ count: Int, _ rate: LimitRate, due: MonotonicTime, at now: MonotonicTime) {
        // With a negative limit, `take` reserves nothing, and only returns how long a new call would have to wait.
        let endOfQueue: MonotonicTime = now + .nanoseconds(take(1, rate, at: now, limit: -1))
        // Permits are reserved in time order, so `due` should not be after `endOfQueue`. If it is, ignore the
        // reservation: it is invalid, or was made before the settings changed.
        guard due <= endOfQueue else { return }
        cancelled.add(count, due: due, at: now)
    }

    /// Changes the settings. A new algorithm starts with the permits that were available under the old one.
    mutating func reconfigure(
        _ choice: RateLimiter.Algorithm, from old: LimitRate, to rate: LimitRate, at now: MonotonicTime
    ) {
        switch (algorithm, choice) {
        case (.tokenBucket(var bucket), .tokenBucket):
            bucket.reconfigure(from: old, to: rate, at: now)
            algorithm = .tokenBucket(bucket)
        case (.gcra(var gcra), .gcra):
            gcra.reconfigure(from: old, to: rate, at: now)
            algorithm = .gcra(gcra)
        case (.slidingWindow, .slidingWindow): break
        case (_, .tokenBucket):
            algorithm = .tokenBucket(TokenBucket(available: available(old, at: now), rate: rate, at: now))
        case (_, .gcra):
            algorithm = .gcra(GCRA(available: available(old, at: now), rate: rate, at: now))
        case (_, .slidingWindow):
            algorithm = .slidingWindow(
                SlidingWindowLimit(available: available(old, at: now), rate: rate, at: now))
        }
    }

    func available(_ rate: LimitRate, at now: MonotonicTime) -> Int {
        switch algorithm {
        case .tokenBucket(let bucket): bucket.available(rate, at: now)
        case .gcra(let gcra): gcra.available(rate, at: now)
        case .slidingWindow(let window): window.available(rate, at: now)
        }
    }

    /// Returns whether this state is equivalent to a new one, and can therefore be evicted.
    func isIdle(_ rate: LimitRate, at now: MonotonicTime) -> Bool {
        switch algorithm {
        case .tokenBucket(let bucket): bucket.isFull(rate, at: now)
        case .gcra(let gcra): gcra.isFull(rate, at: now)
        case .slidingWindow(let window): window.isFull(rate, at: now)
        }
    }

    private mutating func take(_ count: Int, _ rate: LimitRate, at now: MonotonicTime, limit: Int64) -> Int64 {
        switch algorithm {
        case .tokenBucket(var bucket):
            defer { algorithm = .tokenBucket(bucket) }
            return bucket.reserve(count, rate, at: now, limit: limit)
        case .gcra(var gcra):
            defer { algorithm = .gcra(gcra) }
            return gcra.reserve(count, rate, at: now, limit: limit)
        case .slidingWindow(var window):
            // Overwrite `algorithm` with a placeholder, so that mutating `window` does not cause a copy-on-write.
            algorithm = .gcra(GCRA())
            defer { algorithm = .slidingWindow(window) }
            return window.reserve(count, rate, at: now, limit: limit)
        }
    }
}
