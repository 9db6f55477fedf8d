/// Finds changes of level, and of how much the metric moves from sample to sample: one that freezes, or begins to flap.
struct ChangePointDetector: Sendable {
    private var level = CumulativeSum(slack: 0.75, maxStep: 3)
    private var jitter = CumulativeSum(slack: 0.5, maxStep: 3)
    private var last: Double?

    mutating func observe(_ value: Double) -> Opinion {
        let (ofLevel, ofJitter) = (level.observe(value), jitter.observe(abs(value - (last ?? value))) / 2)
        last = value
        let finding: AnomalyVerdict.Finding =
            ofLevel >= ofJitter
            ? .levelChange(level.change.direction, samples: level.change.samples)
            : .jitterChange(jitter.change.direction, samples: jitter.change.samples)
        return Opinion(evidence: ofLevel + ofJitter, finding: finding)
    }
}
