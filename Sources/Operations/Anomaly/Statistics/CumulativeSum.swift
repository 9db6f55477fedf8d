/// A two-sided CUSUM (Page, "Continuous Inspection Schemes", 1954) of a signal's distance from its own mean, judged
/// against its own past instead of a fixed limit.
struct CumulativeSum: Sendable {
    private struct Side {
        var sum = 0.0
        /// Since the sum was last zero.
        var samples = 0

        mutating func add(_ step: Double) {
            sum = max(0, sum + step)
            samples = sum == 0 ? 0 : samples + 1
        }
    }

    private static let span = 500.0

    private let slack: Double
    private let maxStep: Double
    private var level = MovingAverage()
    private var deviation = MovingAverage()
    private var rise = Side()
    private var fall = Side()
    private var sums = Novelty()

    /// - Parameters:
    ///   - slack: how far each sample may be off for free, in mean deviations.
    ///   - maxStep: the most that one sample counts for, in mean deviations.
    init(slack: Double, maxStep: Double) { (self.slack, self.maxStep) = (slack, maxStep) }

    /// The likeliest change: its direction, and how many samples it is old, the last included.
    var change: (direction: AnomalyVerdict.Direction, samples: Int) {
        rise.sum >= fall.sum ? (.above, rise.samples) : (.below, fall.samples)
    }

    /// - Returns: the novelty of the larger sum.
    mutating func observe(_ value: Double) -> Double {
        let error = level.isEmpty ? 0 : value - level.value
        let step = error.measured(in: deviation.value, limit: maxStep)
        rise.add(step - slack)
        fall.add(-step - slack)
        level.add(value, span: Self.span)
        deviation.add(abs(error), span: Self.span)
        return sums.observe(max(rise.sum, fall.sum))
    }
}
