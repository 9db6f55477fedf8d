public import ApusPrimitives

/// Learns what is normal for one metric, and evaluates each sample against the earlier ones.
///
/// ```swift
/// var latency = AnomalyDetector(AnomalySettings(relativeTolerance: 0.5))
/// let verdict = latency.observe(0.250, at: now)
/// if verdict.isAnomalous, verdict.direction == .above { print(verdict.reason) }
/// ```
///
/// An ensemble of four detectors (``AnomalyVerdict/Detector``) finds what is new, and a band of usual values measures how
/// long it lasts. On white noise, it is calibrated to less than one alarm in 10,000 samples.
///
/// It is a fixed-size value without heap storage, and it is deterministic. ``snapshot()`` saves what it has learned.
public struct AnomalyDetector: Sendable {
    /// The magnitude to which samples are clamped, so that no sum overflows.
    package static let maxMagnitude = 1e290
    /// A smaller relative change is treated as a rounding error.
    private static let resolution = 1e-13
    /// Each agreeing detector and each sample outside the band multiplies the remaining uncertainty by this factor.
    private static let doubt = 0.75
    /// The number of samples at which confidence reaches half of its eventual value.
    private static let maturingSamples = 10.0

    public let settings: AnomalySettings
    /// The number of finite samples observed.
    public private(set) var samples = 0
    private var last = 0.0
    private var range = RangeDetector()
    private var seasonal = SeasonalDetector()
    private var lstm = LSTMDetector()
    private var changePoint = ChangePointDetector()
    private var whiteNoise = WhiteNoiseTest()
    private var alarm = AnomalyAlarm()
    private var band = UsualBand()
    private var findings = InlineArray<4, AnomalyVerdict.Finding?>(repeating: nil)

    public init(_ settings: AnomalySettings = AnomalySettings()) { self.settings = settings }

    /// Evaluates a sample, and then learns from it.
    ///
    /// - Parameter time: used only for the time of day and week, so it may have any origin, gaps and backward steps.
    ///   Everything else counts samples, which should arrive at a roughly even rate.
    public mutating func observe(_ value: Double, at time: MonotonicTime) -> AnomalyVerdict {
        let normal = normalValues(at: time)
        let tolerance = settings.tolerance(around: band.level)
        var verdict = AnomalyVerdict(
            status: .missing, seen: value, expected: band.level,
            usual: band.bounds(around: normal, tolerance: tolerance))
        guard value.isFinite else { return verdict }

        let value = abs(value - last) <= abs(last) * Self.resolution ? last : value.clamped(to: Self.maxMagnitude)
        (last, samples) = (value, samples + 1)
        let opinions: InlineArray<4, Opinion> = [
            range.observe(value), seasonal.observe(value, at: time), lstm.observe(value), changePoint.observe(value),
        ]
        defer { whiteNoise.learn(value) }
        guard samples > max(settings.warmUpSamples, AnomalySettings.minWarmUpSamples) else {
            band.warmUp(value)
            verdict.status = .learning
            return verdict
        }

        if tolerance == 0 || abs(value - band.level) > tolerance {
            for member in opinions.indices { verdict.evidence[member] = opinions[member].evidence }
        }
        if verdict.evidence != .zero { verdict.evidence *= credibility(of: value) }
        verdict.doublesRecord = whiteNoise.doublesRecord(value)
        if verdict.doublesRecord { alarm.rearm() }
        verdict.score = alarm.score(verdict.evidence.sum())
        band.observe(value, around: normal, tolerance: tolerance)
        verdict.samplesOutside = band.excursion?.outside ?? 0
        verdict.direction = band.excursion?.isAbove ?? (value >= verdict.expected) ? .above : .below
        if verdict.samplesOutside >= max(settings.lastingSamples, 1) {
            verdict.status = .anomalous
        } else {
            verdict.status = alarm.isRaised || band.excursion != nil ? .unusual : .normal
        }
        for member in findings.indices {
            if AnomalyAlarm.agrees(verdict.evidence[member]) { findings[member] = opinions[member].finding }
            if verdict.status == .normal { findings[member] = nil }
            if let finding = findings[member] { verdict.findings.append(finding) }
        }
        verdict.confidence = confidence(votes: verdict.findings.count + verdict.samplesOutside)
        if let excursion = band.excursion, excursion.length >= settings.acceptAfterSamples { band.settle() }
        return verdict
    }

    /// Returns the share of the evidence that counts: none if white noise explains the sample.
    private func credibility(of value: Double) -> Double {
        if whiteNoise.isOutlier(value) { return 1 }
        return whiteNoise.isCorrelated || changePoint.isSignificant ? Novelty.trust(after: samples) : 0
    }

    /// Returns the range of the current level and of earlier days around this time, so that a daily rise is normal.
    private func normalValues(at time: MonotonicTime) -> ClosedRange<Double> {
        var (low, high) = (band.level, band.level)
        guard seasonal.day.average(at: time) != nil else { return low...high }
        for offset in -1...1 {
            let usual = seasonal.day.average(at: time, offset: offset) ?? band.level
            (low, high) = (min(low, usual), max(high, usual))
        }
        return low...high
    }

    private func confidence(votes: Int) -> Double {
        let maturity = Double(samples) / (Double(samples) + Self.maturingSamples)
        return maturity * (1 - Elementary.exp(Double(votes) * Elementary.log(Self.doubt)))
    }

    mutating func transfer(_ archive: inout StateArchive) {
        archive.transfer(&samples)
        archive.transfer(&last)
        range.transfer(&archive)
        seasonal.transfer(&archive)
        lstm.transfer(&archive)
        changePoint.transfer(&archive)
        whiteNoise.transfer(&archive)
        alarm.transfer(&archive)
        band.transfer(&archive)
        for member in findings.indices { archive.transfer(&findings[member]) }
    }
}
