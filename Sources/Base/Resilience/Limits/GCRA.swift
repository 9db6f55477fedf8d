import ApusPrimitives

/// A rate limiter that admits the same calls as a token bucket, but stores only one timestamp. This is the generic
/// cell rate algorithm (ITU-T I.371, Annex A, "virtual scheduling").
///
/// If calls were evenly spaced at the allowed rate, the next one would be due at `arrival`. Each admitted call moves
/// `arrival` later. A call may come early, but only by as much as the burst allows.
struct GCRA: Sendable {
    /// The time at which the next call is due. For a rate of N permits per period, the unit is 1/N of a nanosecond. In
    /// that unit, the interval between calls (period / N) is always a whole number.
    private var arrival: Int128

    init() {
        arrival = .min
    }

    init(available: Int, rate: LimitRate, at now: MonotonicTime) {
        arrival = rate.units(in: now.nanoseconds) + rate.capacity - min(rate.cost(available), rate.capacity)
    }

    /// Returns the wait for `count` permits, in nanoseconds. Takes the permits unless the wait is longer than `limit`.
    mutating func reserve(_ count: Int, _ rate: LimitRate, at now: MonotonicTime, limit: Int64) -> Int64 {
        let present = rate.units(in: now.nanoseconds)
        let next = max(arrival, present) &+ rate.cost(count)
        let early = next &- present &- rate.capacity
        let wait = early <= 0 ? 0 : rate.wait(for: early)
        if wait <= limit { arrival = next }
        return wait
    }

    mutating func reconfigure(from old: LimitRate, to rate: LimitRate, at now: MonotonicTime) {
        let level = rate.level(level(old, at: now), under: old)
        arrival = rate.units(in: now.nanoseconds) + rate.capacity - level
    }

    func available(_ rate: LimitRate, at now: MonotonicTime) -> Int {
        Int(clamping: max(level(rate, at: now), 0) / Int128(rate.period))
    }

    func isFull(_ rate: LimitRate, at now: MonotonicTime) -> Bool {
        arrival <= rate.units(in: now.nanoseconds)
    }

    /// Returns how full the equivalent token bucket is at `now`, in the fixed-point units of `LimitRate`.
    private func level(_ rate: LimitRate, at now: MonotonicTime) -> Int128 {
        let present = rate.units(in: now.nanoseconds)
        return rate.capacity - (max(arrival, present) - present)
    }
}
