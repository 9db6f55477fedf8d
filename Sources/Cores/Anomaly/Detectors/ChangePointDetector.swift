/// Finds changes of level, by a two-sided cumulative sum (Page, "Continuous Inspection Schemes", 1954) that is judged
/// against its own past instead of a fixed limit.
struct ChangePointDetector: Sendable {
    private struct Sum {
        var value = 0.0
        /// Since it was last zero.
        var samples = 0

        mutating func add(_ step: Double) {
            value = max(0, value + step - ChangePointDetector.slack)
            samples = value == 0 ? 0 : samples + 1
        }
    }

    private static let span = 500.0
    /// In mean deviations: what each sample may be off for free, and the most that one counts for.
    private static let slack = 0.75
    private static let maxStep = 3.0

    private var level = MovingAverage()
    private var deviation = MovingAverage()
    private var rise = Sum()
    private var fall = Sum()
    private var sums = Novelty()

    /// The likeliest change: its direction, and how many samples it is old, the last included.
    var change: (isRise: Bool, samples: Int) { rise.value >= fall.value ? (true, rise.samples) : (false, fall.samples) }

    mutating func observe(_ value: Double) -> Double {
        let error = level.isEmpty ? 0 : value - level.value
        let step = error.measured(in: deviation.value, limit: Self.maxStep)
        rise.add(step)
        fall.add(-step)
        level.add(value, span: Self.span)
        deviation.add(abs(error), span: Self.span)
        return sums.observe(max(rise.value, fall.value))
    }
}
