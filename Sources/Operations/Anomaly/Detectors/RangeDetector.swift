/// Finds values, and means of some samples, that the metric has not had: above, below or between the known ones.
struct RangeDetector: Sendable {
    private static let span = 16.0

    private var values = Novelty()
    private var mean = MovingAverage()
    private var means = Novelty()

    mutating func observe(_ value: Double) -> Opinion {
        mean.add(value, span: Self.span)
        return Opinion(evidence: values.observe(value) + means.observe(mean.value), finding: .range)
    }

    mutating func transfer(_ archive: inout StateArchive) {
        values.transfer(&archive)
        mean.transfer(&archive)
        means.transfer(&archive)
    }
}
