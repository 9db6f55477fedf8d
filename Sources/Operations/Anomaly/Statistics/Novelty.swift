/// How far a signal is from every value that it has had, as a share of how far it has ever ranged.
///
/// This puts signals of any unit and any distribution on one scale. Distances are measured after a square root around
/// the mean, so that one huge spike does not hide all smaller ones.
struct Novelty: Sendable {
    /// A value is forgotten after one to two generations of this many samples.
    static let generation = 8000
    /// Values that must be known before any is called new.
    static let minKnown = 10
    private static let span = 500.0
    /// Mean deviations that are added to the extent: a record counts for less in a signal that is all noise.
    private static let noiseAllowance = 10.0

    /// The newest values are not known yet, so that what builds up over some samples is new as a whole.
    private var waiting = RecentSamples<20>()
    private var current = CoveredRanges()
    private var previous = CoveredRanges()
    private var center = MovingAverage()
    private var deviation = MovingAverage()
    private var known = 0

    /// - Returns: 0 for a known value, up to 1 for a change in what was constant.
    mutating func observe(_ value: Double) -> Double {
        let novelty = known < Self.minKnown ? 0 : novelty(of: value)
        if let due = waiting.add(value) { learn(due) }
        return novelty
    }

    private func novelty(of value: Double) -> Double {
        let measure = { Self.width(from: $0, to: $1, around: center.value) }
        let distance = min(current.distance(to: value, by: measure), previous.distance(to: value, by: measure))
        guard distance > 0 else { return 0 }
        let (newer, older) = (current.extent(with: value), previous.extent(with: value))
        let extent = measure(min(newer.low, older.low), max(newer.high, older.high))
        return distance / (extent + Self.noiseAllowance * deviation.value)
    }

    private mutating func learn(_ value: Double) {
        known += 1
        if known % Self.generation == 0 { (previous, current) = (current, CoveredRanges()) }
        if !center.isEmpty { deviation.add(abs(value - center.value).squareRoot(), span: Self.span) }
        center.add(value, span: Self.span)
        current.cover(value) { [center] in Self.width(from: $0, to: $1, around: center.value) }
    }

    private static func width(from low: Double, to high: Double, around center: Double) -> Double {
        func root(_ x: Double) -> Double { x < 0 ? -(-x).squareRoot() : x.squareRoot() }
        return root(high - center) - root(low - center)
    }
}
