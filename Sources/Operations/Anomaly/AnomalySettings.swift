/// The settings of an ``AnomalyDetector``. The defaults need no knowledge of the metric.
public struct AnomalySettings: Hashable, Sendable {
    /// The fewest samples of a warm-up.
    public static let minWarmUpSamples = 10

    /// Samples that are only learned from; less than ``minWarmUpSamples`` counts as that.
    public var warmUpSamples: Int
    /// A difference from the expected value that never matters, in the metric's unit: `0.01` for a share of errors.
    /// Without it, any change of a metric that was constant counts. What is negative or not a number counts as 0.
    public var tolerance: Double
    /// The same as a share of the expected value: `0.5` for a latency that may grow by half. The larger of the two holds.
    public var relativeTolerance: Double
    /// Samples outside the usual band, close together, that make the status `anomalous`; less than 1 counts as 1.
    public var lastingSamples: Int
    /// Samples after which an anomaly that goes on is taken for the new normal.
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
