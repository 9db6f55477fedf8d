import Foundation

/// The vertical axis of a chart. Unlike the console's, it need not include zero, so that a narrow band stays visible.
struct ValueAxis {
    /// Larger values are drawn at the edge, so that no difference overflows.
    private static let maxMagnitude: Double = 1e300

    let low: Double
    let high: Double

    init(low: Double, high: Double) {
        let low: Double = min(max(low, -Self.maxMagnitude), Self.maxMagnitude)
        let high: Double = min(max(high, low), Self.maxMagnitude)
        let isFlat: Bool = high - low <= max(abs(high) * 1e-12, 1 / Self.maxMagnitude)
        let margin: Double = isFlat ? max(abs(high) / 10, 1) : 0
        self.low = low - margin
        self.high = high + margin
    }

    /// Returns the height of a value, from 0 to 1.
    func position(_ value: Double) -> Double { (min(max(value, low), high) - low) / (high - low) }

    /// Two to six round values.
    var ticks: [Double] {
        let step: Double = Self.roundStep(atLeast: (high - low) / 5)
        let first: Double = (low / step).rounded(.up)
        return (0...5).map { (first + Double($0)) * step }.filter { $0 <= high }
    }

    /// Returns the smallest of 1, 2, 5, 10, 20 … that is at least `size`.
    static func roundStep(atLeast size: Double) -> Double {
        let decade: Double = pow(10, log10(size).rounded(.down))
        return [decade, 2 * decade, 5 * decade].first { $0 >= size } ?? 10 * decade
    }

    /// Returns a value with as many digits as it takes to tell the values on this axis apart.
    func label(_ value: Double) -> String {
        let size: Double = max(abs(low), abs(high))
        let digits: Int = max(Int(log10(size / (high - low)).rounded(.up)), 0) + 3
        let prefixes: [(factor: Double, text: String)] = [(1e15, ""), (1e12, "T"), (1e9, "G"), (1e6, "M")]
        if let prefix = prefixes.first(where: { size >= $0.factor }), !prefix.text.isEmpty, value != 0 {
            return String(format: "%.\(digits)g", value / prefix.factor) + prefix.text
        }
        let whole: Int = size < 1e6 ? Int(log10(max(abs(value), 1))) + 1 : 0
        return value == 0 ? "0" : String(format: "%.\(max(digits, whole))g", value)
    }
}
