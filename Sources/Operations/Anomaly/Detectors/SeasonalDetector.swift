import ApusPrimitives

/// Finds new errors of a seasonal EWMA, for the half hours of a day and for the hours of a week.
///
/// It has no opinion on a time of day or of the week that it has not seen yet.
struct SeasonalDetector: Sendable {
    private static let errorSpan = 4.0

    private(set) var day = SeasonalAverage<48>(period: .seconds(86_400), span: 5)
    private var week = SeasonalAverage<168>(period: .seconds(7 * 86_400), span: 4)
    private var dayErrors = Novelty()
    private var meanDayError = MovingAverage()
    private var meanDayErrors = Novelty()
    private var weekErrors = Novelty()

    mutating func observe(_ value: Double, at time: MonotonicTime) -> Opinion {
        let (daily, weekly) = (day.average(at: time), week.average(at: time))
        var ofDay = 0.0
        if let daily {
            meanDayError.add(value - daily, span: Self.errorSpan)
            ofDay = dayErrors.observe(value - daily) + meanDayErrors.observe(meanDayError.value)
            // These signals begin long after the metric does, and first cover only a few slots.
            ofDay *= dayErrors.trust
        }
        let ofWeek = weekly.map { weekErrors.observe(value - $0) * weekErrors.trust } ?? 0
        day.learn(value, at: time)
        week.learn(value, at: time)
        let forecast = ofWeek > ofDay ? weekly : daily
        return Opinion(evidence: ofDay + ofWeek, finding: .seasonal(forecast: forecast ?? value))
    }

    mutating func transfer(_ archive: inout StateArchive) {
        day.transfer(&archive)
        week.transfer(&archive)
        dayErrors.transfer(&archive)
        meanDayError.transfer(&archive)
        meanDayErrors.transfer(&archive)
        weekErrors.transfer(&archive)
    }
}
