/// The settings of an ``AnomalyDetector``. The defaults need no knowledge of the metric.
public struct AnomalySettings: Hashable, Sendable {
    /// The minimum length of the warm-up, in samples.
    package static let minWarmUpSamples = 10

    /// The number of initial samples that are learned but not evaluated; at least ``minWarmUpSamples`` are used.
    public var warmUpSamples: Int
    /// The deviation from the expected value that is ignored, in the metric's unit, such as `0.01` for an error rate.
    /// Without it, any change of a constant metric counts. A negative value or NaN counts as 0.
    public var tolerance: Double
    /// The tolerance as a share of the expected value: `0.5` lets a latency grow by half. The larger tolerance applies.
    public var relativeTolerance: Double
    /// The number of nearby samples outside the usual band that make the status `anomalous`; less than 1 counts as 1.
    public var lastingSamples: Int
    /// The number of samples after which an ongoing anomaly becomes the new normal.
    public var acceptAfterSamples: Int

    public init(
        warmUpSamples: Int = 30, tolerance: Double = 0, relativeTolerance: Double = 0, lastingSamples: Int = 3,
        acceptAfterSamples: Int = 600
    ) {
        self.warmUpSamples = warmUpSamples
        self.tolerance = tolerance
        self.relativeTolerance = relativeTolerance
        self.lastingSamples = lastingSamples
        self.acceptAfterSamples = acceptAfterSamples
    }

    func tolerance(around expected: Double) -> Double {
        Double.maximum(0, Double.maximum(tolerance, relativeTolerance * abs(expected)))
    }
}
