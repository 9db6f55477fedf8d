import ApusPrimitives

/// A rate limit in integer arithmetic. A permit costs `period` units, and each nanosecond adds `permits` units, up to
/// `capacity`. Only computing a wait needs a division, which rounds up.
struct LimitRate: Sendable {
    let permits: Int
    let burst: Int
    /// The period in nanoseconds. `maxWait` has the same unit.
    let period: Int64
    let maxWait: Int64
    let capacity: Int128
    /// The maximum number of units that waiting calls can reserve in advance.
    private let longestDebt: Int128

    init(_ configuration: RateLimiter.Configuration) {
        permits = configuration.permits
        burst = configuration.effectiveBurst
        period = configuration.per.nanoseconds
        maxWait = configuration.maxWait.nanoseconds
        capacity = Int128(burst) &* Int128(period)
        longestDebt = Int128(maxWait) &* Int128(permits)
    }

    func cost(_ count: Int) -> Int128 {
        Int128(count) &* Int128(period)
    }

    func units(in nanoseconds: Int64) -> Int128 {
        Int128(nanoseconds) &* Int128(permits)
    }

    /// Returns the nanoseconds until this many units have accrued, rounded up.
    func wait(for units: Int128) -> Int64 {
        let (whole, rest) = units.quotientAndRemainder(dividingBy: Int128(permits))
        return Int64(clamping: rest > 0 ? whole + 1 : whole)
    }

    /// Converts a token bucket's level from the units of `old` to this rate's units, within `-longestDebt...capacity`.
    func level(_ level: Int128, under old: LimitRate) -> Int128 {
        let (whole, rest) = level.quotientAndRemainder(dividingBy: Int128(old.period))
        let converted = whole * Int128(period) + rest * Int128(period) / Int128(old.period)
        return min(max(converted, -longestDebt), capacity)
    }
}
