import ApusPrimitives

/// Finds new errors of a seasonal EWMA: for the half hours of a day, and for the hours of a week.
struct SeasonalDetector: Sendable {
    /// Samples of the plain EWMA that stands in for a slot of the day without a past.
    private static let recentSpan = 8.0
    private static let errorSpan = 4.0

    private(set) var day = SeasonalAverage<48>(period: .seconds(86_400))
    private var week = SeasonalAverage<168>(period: .seconds(7 * 86_400))
    private var recent = MovingAverage()
    private var dayErrors = Novelty()
    private var meanDayError = MovingAverage()
    private var meanDayErrors = Novelty()
    private var weekErrors = Novelty()

    /// `nil` before the first sample.
    func forecast(at time: MonotonicTime) -> Double? { day.average(at: time) ?? (recent.isEmpty ? nil : recent.value) }

    mutating func observe(_ value: Double, at time: MonotonicTime) -> Double {
        let error = value - (forecast(at: time) ?? value)
        meanDayError.add(error, span: Self.errorSpan)
        var evidence = dayErrors.observe(error) + meanDayErrors.observe(meanDayError.value)
        if let usual = week.average(at: time) { evidence += weekErrors.observe(value - usual) }
        day.learn(value, at: time)
        week.learn(value, at: time)
        recent.add(value, span: Self.recentSpan)
        return evidence
    }
}
