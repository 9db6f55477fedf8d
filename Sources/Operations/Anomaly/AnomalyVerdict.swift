/// An ``AnomalyDetector``'s assessment of one sample.
///
/// It answers two questions. ``score`` says whether something new begins here: notify a person. ``status`` says whether
/// the metric is away from normal now: act on it, and see whether that helped.
public struct AnomalyVerdict: Hashable, Sendable {
    public enum Status: String, Sendable {
        /// The sample was not a finite number, and changed nothing: an anomaly may go on with the next.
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
    public enum Detector: String, CaseIterable, Sendable {
        case range
        case seasonal = "seasonal EWMA"
        case lstm = "LSTM"
        case changePoint = "change point"
    }

    /// Why a detector objects.
    public enum Finding: Hashable, Sendable {
        /// The value, or the mean of the last ones, is one that the metric has not had.
        case range
        case seasonal(forecast: Double)
        case lstm(forecast: Double)
        /// The level changed `samples` ago, this one included.
        case levelChange(Direction, samples: Int)
        /// The metric has moved more (`above`) or less from sample to sample since `samples` ago.
        case jitterChange(Direction, samples: Int)

        public var detector: Detector {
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
    /// The band around ``expected`` that the metric usually keeps to.
    public var usual: ClosedRange<Double>
    /// How new this is, from 0 to 1. After an alarm it is 0 for the rest of the event, unless that gets much worse.
    public var score = 0.0
    /// How sure it is that something is wrong, from 0 (nothing speaks for it) to 1. It grows with the detectors that
    /// agree, the samples outside the band, and the samples learned from. It ranks verdicts, and is no probability.
    public var confidence = 0.0
    /// On which side of ``expected`` the metric is; in an anomaly, where it last was outside the band.
    public var direction = Direction.above
    /// The samples of this anomaly that were outside the band.
    public var samplesOutside = 0
    /// Of the detectors that agree, in the order of ``Detector``: the last of each since the status was `normal`.
    public var findings: [Finding] = []
    /// What each detector has against this sample, 0 or more, in the order of ``Detector``.
    package var evidence = SIMD4<Double>.zero
    /// Whether the sample is more than twice as far from the mean as any before it. That raises another alarm within an
    /// event, because evidence saturates and would not show it.
    package var doublesRecord: Bool = false

    /// Whether something new begins with this sample: a score of at least 0.5.
    public var isAlarm: Bool { score >= 0.5 }
    public var isAnomalous: Bool { status == .anomalous }
}
