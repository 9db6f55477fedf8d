import ApusPrimitives

/// The generic cell rate algorithm (ITU-T I.371, Annex A, "virtual scheduling"). It stores the time at which the next
/// call would arrive at an even rate, and lets a call come up to one burst earlier.
///
/// It admits the same calls as a token bucket, and its whole state is that one time.
struct GCRA: Sendable {
    /// When the next call would arrive at an even rate, in nanoseconds times `LimitRate.permits` to avoid fractions.
    private var arrival: Int128

    init() {
        arrival = .min
    }

    init(available: Int, rate: LimitRate, at now: MonotonicTime) {
        arrival = rate.units(in: now.nanoseconds) + rate.capacity - min(rate.cost(available), rate.capacity)
    }

    /// Returns the wait in nanoseconds for `count` permits, and takes them if the wait is at most `limit`.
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

    /// Returns the tokens that an equivalent token bucket would hold at `now`, multiplied by `LimitRate.period`.
    private func level(_ rate: LimitRate, at now: MonotonicTime) -> Int128 {
        let present = rate.units(in: now.nanoseconds)
        return rate.capacity - (max(arrival, present) - present)
    }
}
