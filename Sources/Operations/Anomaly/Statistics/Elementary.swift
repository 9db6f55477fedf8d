/// Elementary functions built from the four basic operations, so that unlike those of the C library they give the same
/// bits on every machine. `exp` and `log` are accurate to twelve digits.
enum Elementary {
    private static let ln2 = 0.693_147_180_559_945_3

    /// Arguments beyond ±700 count as ±700, so the result is finite and not zero.
    static func exp(_ x: Double) -> Double {
        let x = x.clamped(to: 700)
        let twos = (x / ln2).rounded()
        let rest = x - twos * ln2
        var (sum, order) = (1.0, 10.0)
        while order > 0 {
            sum = 1 + sum * rest / order
            order -= 1
        }
        return sum * Double(bitPattern: UInt64(twos + 1023) << 52)
    }

    /// Uses the series of 2 artanh((m − 1) / (m + 1)) for the significand m of `x`, which must be finite and above 0.
    static func log(_ x: Double) -> Double {
        let isHigh = x.significand > 2.0.squareRoot()
        let significand = isHigh ? x.significand / 2 : x.significand
        let ratio = (significand - 1) / (significand + 1)
        var (sum, order) = (0.0, 15.0)
        while order > 0 {
            sum = 1 / order + sum * ratio * ratio
            order -= 2
        }
        return 2 * ratio * sum + (Double(x.exponent) + (isHigh ? 1 : 0)) * ln2
    }

    static func sigmoid(_ x: Double) -> Double { 1 / (1 + exp(-x)) }

    static func tanh(_ x: Double) -> Double { 2 * sigmoid(2 * x) - 1 }
}

extension Double {
    func clamped(to limit: Double) -> Double { self > limit ? limit : self < -limit ? -limit : self }

    /// Returns the value in multiples of `unit`, clamped to ±`limit`. A constant metric has a unit of zero, for which
    /// any nonzero value gives the limit.
    func measured(in unit: Double, limit: Double) -> Double { self == 0 ? 0 : (self / unit).clamped(to: limit) }
}
