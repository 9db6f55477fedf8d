/// An ``AnomalyDetector``'s assessment of one sample.
///
/// ``score`` says whether something new begins with this sample, which suits notifications. ``status`` says whether the
/// metric is abnormal now, which suits taking an action and checking that it helped.
public struct AnomalyVerdict: Hashable, Sendable {
    public enum Status: String, Sendable {
        /// The sample was not finite and was ignored. An anomaly may continue with the next one.
        case missing
        /// The warm-up is not over.
        case learning
        case normal
        /// The metric does something new, or has just left its usual band.
        case unusual
        /// It has been outside its usual band for ``AnomalySettings/lastingSamples``. This ends with the fifth sample in
        /// a row inside the band, or after ``AnomalySettings/acceptAfterSamples``.
        case anomalous
    }

    public enum Direction: String, Sendable {
        case above, below
    }

    /// The members of the ensemble.
    package enum Detector: String, CaseIterable, Sendable {
        case range
        case seasonal = "seasonal EWMA"
        case lstm = "LSTM"
        case changePoint = "change point"
    }

    /// The reason why a detector flags a sample.
    public enum Finding: Hashable, Sendable {
        /// The value, or the mean of the recent values, has not been seen before.
        case range
        case seasonal(forecast: Double)
        case lstm(forecast: Double)
        /// The level changed `samples` samples ago, counting this one.
        case levelChange(Direction, samples: Int)
        /// The variation between successive samples has been higher (`above`) or lower for the last `samples` samples.
        case jitterChange(Direction, samples: Int)

        package var detector: Detector {
            switch self {
            case .range: .range
            case .seasonal: .seasonal
            case .lstm: .lstm
            case .levelChange, .jitterChange: .changePoint
            }
        }
    }

    public var status: Status
    public var seen: Double
    /// The normal level. It does not follow an anomaly.
    public var expected: Double
    /// The band around ``expected`` in which the metric usually stays.
    public var usual: ClosedRange<Double>
    /// The novelty of the sample, from 0 to 1. After an alarm it is 0 until the event ends or gets much worse.
    public var score = 0.0
    /// The confidence that something is wrong, from 0 to 1. It grows with the number of agreeing detectors, of samples
    /// outside the band, and of samples learned. It ranks verdicts, but is not a probability.
    public var confidence = 0.0
    /// The side of ``expected`` that the metric is on. During an anomaly, the side of the last sample outside the band.
    public var direction = Direction.above
    /// The number of samples in this anomaly that were outside the band.
    public var samplesOutside = 0
    /// The latest finding of each detector that has agreed since the status was `normal`, in the order of ``Detector``.
    public var findings: [Finding] = []
    /// Each detector's evidence of an anomaly, 0 or more, in the order of ``Detector``.
    package var evidence = SIMD4<Double>.zero
    /// Whether the sample is more than twice as far from the mean as any before it. That raises another alarm within an
    /// event, because evidence saturates and would not show it.
    package var doublesRecord: Bool = false

    /// Whether something new begins with this sample: a score of at least 0.5.
    public var isAlarm: Bool { score >= 0.5 }
    public var isAnomalous: Bool { status == .anomalous }
}
