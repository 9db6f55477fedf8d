import ApusPrimitives

/// A 2 KB latency histogram with 16 buckets for each power of two, which gives quantiles to within 6 %.
///
/// It covers 1 µs to 19 hours, and has the layout of HdrHistogram (G. Tene) with four significant bits.
public struct LatencyHistogram: Sendable {
    private static let highestExponent = 35
    private static let bucketCount = (highestExponent - 3) * 16 + 16

    private var counts = [UInt32](repeating: 0, count: Self.bucketCount)
    /// The number of recorded latencies.
    public private(set) var count = 0

    /// Creates an empty histogram.
    public init() {}

    /// Adds one latency.
    public mutating func record(_ latency: Duration) {
        counts[Self.bucket(of: latency)] += 1
        count += 1
    }

    /// Returns a latency quantile, such as the median for a `rank` of 0.5; nil if nothing was recorded.
    public func quantile(_ rank: Double) -> Duration? {
        guard count > 0 else { return nil }
        let position = min(max(rank, 0), 1) * Double(count)
        var below = 0
        for bucket in counts.indices where counts[bucket] > 0 {
            let here = Int(counts[bucket])
            if Double(below + here) >= position {
                let share = (position - Double(below)) / Double(here)
                let (low, width) = Self.bounds(of: bucket)
                return .nanoseconds(low + Int64(share * Double(width)))
            }
            below += here
        }
        return nil
    }

    /// Halves every count, so that new samples weigh more than old ones.
    mutating func fade() {
        count = 0
        for bucket in counts.indices where counts[bucket] > 0 {
            counts[bucket] /= 2
            count += Int(counts[bucket])
        }
    }

    mutating func removeAll() {
        guard count > 0 else { return }
        for bucket in counts.indices { counts[bucket] = 0 }
        count = 0
    }

    /// Returns the index of a latency's bucket. Below 16,384 ns, each bucket is 1,024 ns wide. Above that, each
    /// doubling of the latency (such as 16,384 to 32,768 ns) is split into 16 equal buckets.
    static func bucket(of latency: Duration) -> Int {
        let units = UInt64(max(latency.nanoseconds, 0)) >> 10
        guard units >= 16 else { return Int(units) }
        let exponent = 63 - units.leadingZeroBitCount
        guard exponent <= highestExponent else { return bucketCount - 1 }
        return (exponent - 3) * 16 + Int(units >> UInt64(exponent - 4)) & 15
    }

    /// Returns the lower bound and the width of a bucket, in nanoseconds.
    private static func bounds(of bucket: Int) -> (low: Int64, width: Int64) {
        guard bucket >= 16 else { return (Int64(bucket) << 10, 1 << 10) }
        let exponent = bucket / 16 + 3
        let low = Int64(16 + bucket % 16) << Int64(exponent - 4 + 10)
        return (low, 1 << Int64(exponent - 4 + 10))
    }
}
