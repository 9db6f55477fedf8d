import ApusPrimitives

/// Finds new errors of a seasonal EWMA: for the half hours of a day, and for the hours of a week.
struct SeasonalDetector: Sendable {
    /// Samples of the plain EWMA that stands in for a slot without a past.
    private static let recentSpan = 8.0
    private static let errorSpan = 4.0

    private(set) var day = SeasonalAverage<48>(period: .seconds(86_400), span: 5)
    private var week = SeasonalAverage<168>(period: .seconds(7 * 86_400), span: 4)
    private var recent = MovingAverage()
    private var dayErrors = Novelty()
    private var meanDayError = MovingAverage()
    private var meanDayErrors = Novelty()
    private var weekErrors = Novelty()
    private var weekErrorSum = CumulativeSum(slack: 1.5, maxStep: 10)

    mutating func observe(_ value: Double, at time: MonotonicTime) -> Opinion {
        let lately = recent.isEmpty ? value : recent.value
        let (daily, weekly) = (day.average(at: time) ?? lately, week.average(at: time))
        meanDayError.add(value - daily, span: Self.errorSpan)
        let ofDay = dayErrors.observe(value - daily) + meanDayErrors.observe(meanDayError.value)
        var ofWeek = weekErrorSum.observe(value - (weekly ?? lately)) / 2
        if let weekly { ofWeek += weekErrors.observe(value - weekly) }
        day.learn(value, at: time)
        week.learn(value, at: time)
        recent.add(value, span: Self.recentSpan)
        return Opinion(
            evidence: ofDay + ofWeek, finding: .seasonal(forecast: ofWeek > ofDay ? weekly ?? lately : daily))
    }
}
