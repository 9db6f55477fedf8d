import ApusPrimitives

/// A rate limit of `permits` permits per `period` nanoseconds.
///
/// To avoid rounding errors, the limiter counts in fractions of a permit: one permit is `period` units. Each nanosecond
/// then adds exactly `permits` units.
struct LimitRate: Sendable {
    let permits: Int
    let burst: Int
    /// The period in which `permits` permits accrue. Both `period` and `maxWait` are in nanoseconds.
    let period: Int64
    let maxWait: Int64
    let capacity: Int128
    /// The most permits that callers may reserve in advance, which is the number that accrue within `maxWait`. Like
    /// `capacity`, it is stored multiplied by `period`, to avoid rounding errors.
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

    /// Returns how many nanoseconds it takes to earn `units` (fractions of a permit) at this rate, rounded up.
    func wait(for units: Int128) -> Int64 {
        let (whole, rest) = units.quotientAndRemainder(dividingBy: Int128(permits))
        return Int64(clamping: rest > 0 ? whole + 1 : whole)
    }

    /// Converts a token bucket's fill level from the fixed-point units of the `old` rate to those of this rate. The
    /// result is clamped to the range that this rate allows.
    func level(_ level: Int128, under old: LimitRate) -> Int128 {
        let (whole, rest) = level.quotientAndRemainder(dividingBy: Int128(old.period))
        let converted = whole * Int128(period) + rest * Int128(period) / Int128(old.period)
        return min(max(converted, -longestDebt), capacity)
    }
}
