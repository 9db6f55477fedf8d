/// Tracks the band in which a metric usually stays, and the excursions from it.
///
/// The detectors report a change only once. The band measures how long it lasts and reports a recurrence too, because
/// its level and deviation do not learn from samples outside it.
struct UsualBand: Sendable {
    /// The period from the first sample outside the band until `calmSamples` in a row are inside.
    struct Excursion {
        var outside = 0
        var length = 0
        var calm = 0
        var isAbove = false
        /// The largest distances beyond the expected range.
        var peak = (above: 0.0, below: 0.0)
    }

    static let calmSamples = 5
    private static let span = 300.0
    /// The half-width of the band, in mean deviations: four standard deviations of a normal distribution.
    private static let width = 5.0
    /// The band is twice as wide with this many samples as with very many.
    private static let doubtSamples = 10.0
    /// An excursion of up to this many samples doubles the band on its side, and a longer one widens it less. So the
    /// band adapts to heavy tails, but hardly to faults.
    private static let blipSamples = 5
    /// No excursion widens the band beyond this multiple of its peak.
    private static let headroom = 1.5
    /// The number of samples in which a widening decays to 1/e.
    private static let wideningSpan = 4000.0

    private var recent = RecentSamples<32>()
    private var deviation = 0.0
    /// The number of samples that `level` and `deviation` are based on.
    private var weight = 0.0
    private var widened = (above: 0.0, below: 0.0)
    private(set) var level = 0.0
    private(set) var excursion: Excursion?

    /// Resets the band to the recent samples. The median and a trimmed deviation ignore the spikes of a cold start.
    mutating func settle() {
        let samples = recent.all.sorted()
        level = samples[samples.count / 2]
        let errors = samples.map { [level] in abs($0 - level) }.sorted()
        // Without its largest eighth, the mean deviation of a normal distribution is 0.79 of the whole.
        let kept = errors.dropLast(errors.count / 8)
        let trimmed = kept.reduce(0, +) / Double(kept.count) / 0.79
        deviation = trimmed > 0 ? trimmed : errors.reduce(0, +) / Double(errors.count)
        (weight, widened, excursion) = (Double(samples.count), (0, 0), nil)
    }

    mutating func warmUp(_ value: Double) {
        recent.add(value)
        settle()
    }

    /// - Parameters:
    ///   - expected: the range that always counts as normal, which includes `level`.
    ///   - tolerance: the minimum width on each side.
    func bounds(around expected: ClosedRange<Double>, tolerance: Double) -> ClosedRange<Double> {
        expected.lowerBound - max(reach.below, tolerance)...expected.upperBound + max(reach.above, tolerance)
    }

    mutating func observe(_ value: Double, around expected: ClosedRange<Double>, tolerance: Double) {
        recent.add(value)
        excursion?.length += 1
        guard bounds(around: expected, tolerance: tolerance).contains(value) else {
            var current = excursion ?? Excursion(length: 1)
            (current.outside, current.calm, current.isAbove) = (current.outside + 1, 0, value > level)
            current.peak.above = max(current.peak.above, value - expected.upperBound)
            current.peak.below = max(current.peak.below, expected.lowerBound - value)
            excursion = current
            return
        }
        excursion?.calm += 1
        if let excursion, excursion.calm < Self.calmSamples { return }
        if let ended = excursion { widen(after: ended) }
        excursion = nil
        weight = min(weight + 1, Self.span)
        deviation += (abs(value - level) - deviation) / weight
        level += (value - level) / weight
        widened.above -= widened.above / Self.wideningSpan
        widened.below -= widened.below / Self.wideningSpan
    }

    private var reach: (above: Double, below: Double) {
        let usual = Self.width * deviation * (1 + Self.doubtSamples / max(weight, 1))
        return (max(usual, widened.above), max(usual, widened.below))
    }

    private mutating func widen(after ended: Excursion) {
        let share = Double(Self.blipSamples) / Double(max(ended.outside, Self.blipSamples))
        func widening(_ reach: Double, to peak: Double) -> Double {
            // A band of zero width cannot be scaled, so it starts from a fraction of the peak.
            min(peak * Self.headroom, reach > 0 ? reach * (1 + share) : peak * share / 4)
        }
        widened = (
            max(widened.above, widening(reach.above, to: ended.peak.above)),
            max(widened.below, widening(reach.below, to: ended.peak.below))
        )
    }

    mutating func transfer(_ archive: inout StateArchive) {
        let amounts = 0...StateArchive.maxMagnitude
        recent.transfer(&archive)
        archive.transfer(&deviation, in: amounts)
        archive.transfer(&weight, in: 0...Self.span)
        archive.transfer(&widened.above, in: amounts)
        archive.transfer(&widened.below, in: amounts)
        archive.transfer(&level)
        var current = excursion ?? Excursion()
        archive.transfer(&current.outside)
        archive.transfer(&current.length)
        archive.transfer(&current.calm)
        archive.transfer(&current.isAbove)
        archive.transfer(&current.peak.above, in: amounts)
        archive.transfer(&current.peak.below, in: amounts)
        excursion = current.outside > 0 ? current : nil
    }
}
