/// Finds changes of the level, and of the jitter between samples: a metric that freezes, or begins to flap.
struct ChangePointDetector: Sendable {
    /// White noise rarely reaches these sums, which take five extreme samples in a row, or eight extreme steps.
    /// Successive steps share a sample, so the sum of the jitter wanders further.
    private static let significantSums = (level: 11.0, jitter: 18.0)
    private static let jitterSpan = 8.0
    /// The recent jitter is compared with the usual one up to this factor, in both directions.
    private static let maxJitterRatio = 1000.0

    private var level = CumulativeSum()
    private var levelSums = Novelty()
    private var jitter = CumulativeSum()
    private var jitterSums = Novelty()
    private var recentJitter = MovingAverage()
    private var usualJitter = MovingAverage()
    private var jitterRatios = Novelty()
    private var last: Double?

    /// Whether there is a change that white noise does not explain.
    var isSignificant: Bool {
        abs(level.sum) > Self.significantSums.level || abs(jitter.sum) > Self.significantSums.jitter
    }

    mutating func observe(_ value: Double) -> Opinion {
        level.add(value)
        let ofLevel = levelSums.observe(level.sum)
        let ofJitter = last.map { abs(value - $0) }.map { observe(step: $0) } ?? 0
        last = value
        let finding: AnomalyVerdict.Finding =
            ofLevel > 0 && level.change.samples > 1 || ofJitter == 0
            ? .levelChange(level.change.direction, samples: level.change.samples)
            : .jitterChange(jitter.change.direction, samples: jitter.change.samples)
        return Opinion(evidence: ofLevel + ofJitter, finding: finding)
    }

    mutating func transfer(_ archive: inout StateArchive) {
        level.transfer(&archive)
        levelSums.transfer(&archive)
        jitter.transfer(&archive)
        jitterSums.transfer(&archive)
        recentJitter.transfer(&archive)
        usualJitter.transfer(&archive)
        jitterRatios.transfer(&archive)
        archive.transfer(&last)
    }

    private mutating func observe(step: Double) -> Double {
        jitter.add(step)
        recentJitter.add(step, span: Self.jitterSpan)
        usualJitter.add(step, span: MovingAverage.longSpan)
        // The logarithm makes a flat line stand out as much as a burst does.
        let ratio = recentJitter.value.measured(in: usualJitter.value, limit: Self.maxJitterRatio)
        return jitterSums.observe(jitter.sum) + jitterRatios.observe(Elementary.log(ratio + 1 / Self.maxJitterRatio))
    }
}
