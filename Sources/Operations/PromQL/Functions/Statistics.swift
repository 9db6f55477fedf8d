enum Statistics {
    /// A compensated sum (Kahan 1965, with Neumaier's improvement of 1974).
    struct Sum {
        private(set) var rough = 0.0
        private var lost = 0.0

        init() {}

        init(_ values: some Sequence<Double>) { for value in values { add(value) } }

        var value: Double { rough.isInfinite ? rough : rough + lost }

        func divided(by count: Int) -> Double { rough / Double(count) + lost / Double(count) }

        mutating func add(_ value: Double) {
            let next = rough + value
            lost += rough.magnitude >= value.magnitude ? (rough - next) + value : (value - next) + rough
            rough = next
        }
    }

    /// Returns the minimum or the maximum, which is NaN only if all values are.
    static func extreme(_ values: some Sequence<Double>, by isBetter: (Double, Double) -> Bool) -> Double {
        values.reduce(.nan) { $0.isNaN || isBetter($1, $0) ? $1 : $0 }
    }

    /// Whether an infinite mean stays as it is; updating it would give NaN.
    static func absorbs(mean: Double, _ value: Double) -> Bool { mean.isInfinite && (value.isFinite || value == mean) }

    /// Interpolates between the two nearest of `values`, which is not empty.
    static func quantile(_ quantile: Double, of values: [Double]) -> Double {
        guard (0...1).contains(quantile) else { return quantile * .infinity }
        let sorted = values.sorted { $0.isNaN ? !$1.isNaN : $0 < $1 }
        let rank = quantile * Double(sorted.count - 1)
        let weight = rank - rank.rounded(.down)
        return sorted[Int(rank)] * (1 - weight) + sorted[min(sorted.count - 1, Int(rank) + 1)] * weight
    }

    /// Returns a histogram's quantile, interpolated inside the bucket that contains its rank.
    ///
    /// - Parameter sorted: cumulative counts by ascending upper bounds.
    static func quantile(_ quantile: Double, ofBuckets sorted: [(bound: Double, count: Double)]) -> Double {
        guard (0...1).contains(quantile) else { return quantile * .infinity }
        var buckets = coalesced(sorted)
        // Cumulative counts can decrease if the buckets were read at different moments, so make them monotonic.
        var highest = buckets[0].count
        for index in buckets.indices {
            if buckets[index].count > highest { highest = buckets[index].count }
            if buckets[index].count < highest { buckets[index].count = highest }
        }
        guard buckets.count >= 2, let last = buckets.last, last.bound == .infinity, last.count != 0 else { return .nan }
        let rank = quantile * last.count
        guard let index = buckets.dropLast().firstIndex(where: { $0.count >= rank }) else {
            return buckets[buckets.count - 2].bound
        }
        if index == 0, buckets[0].bound <= 0 { return buckets[0].bound }
        let (below, own) = (index == 0 ? (bound: 0, count: 0) : buckets[index - 1], buckets[index])
        return below.bound + (own.bound - below.bound) * ((rank - below.count) / (own.count - below.count))
    }

    /// Returns the share of observations between two values, interpolated inside their buckets.
    static func fraction(from lower: Double, to upper: Double, ofBuckets sorted: [(bound: Double, count: Double)])
        -> Double
    {
        let buckets = coalesced(sorted)
        guard let last = buckets.last, last.bound == .infinity, last.count != 0, !lower.isNaN, !upper.isNaN else {
            return .nan
        }
        func rank(of value: Double) -> Double {
            var below: (bound: Double, count: Double) = (buckets[0].bound > 0 ? 0 : -.infinity, 0)
            for own in buckets {
                if value <= below.bound { break }
                if value < own.bound {
                    guard below.bound.isFinite else { return own.count }
                    return below.count + (own.count - below.count) * (value - below.bound) / (own.bound - below.bound)
                }
                below = own
            }
            return below.count
        }
        return lower < upper ? (min(rank(of: upper), last.count) - min(rank(of: lower), last.count)) / last.count : 0
    }

    /// Merges the buckets whose bounds are equal but were spelled differently, such as `1` and `1.0`.
    private static func coalesced(_ sorted: [(bound: Double, count: Double)]) -> [(bound: Double, count: Double)] {
        var buckets: [(bound: Double, count: Double)] = []
        for bucket in sorted {
            if buckets.last?.bound == bucket.bound {
                buckets[buckets.count - 1].count += bucket.count
            } else {
                buckets.append(bucket)
            }
        }
        return buckets
    }
}
