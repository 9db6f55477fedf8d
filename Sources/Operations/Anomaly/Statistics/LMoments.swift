/// The spread and shape of a sample, by Hosking's L-moments (1990).
///
/// They are linear in the values, so they are steadier than the usual moments in a small sample, and one outlier
/// inflates them less.
struct LMoments {
    let median: Double
    /// Half the mean distance between two values: 0.56 standard deviations for a normal distribution.
    let scale: Double
    /// From -1 to 1: 0 for a symmetric distribution, and 1/3 for an exponential one.
    let skewness: Double
    /// At most 1: 0.12 for a normal distribution, and more for a heavy tail.
    let kurtosis: Double

    /// - Parameter values: at least one.
    init(_ values: [Double]) {
        let sorted: [Double] = values.sorted()
        let count: Double = Double(sorted.count)
        median = sorted[sorted.count / 2]
        var sums: SIMD3<Double> = .zero
        for (index, value) in sorted.enumerated() {
            // The weights are the Legendre polynomials of the rank, from -1 to 1.
            let rank: Double = Double(2 * index + 1) / count - 1
            let second: Double = 1.5 * rank * rank - 0.5
            let third: Double = (2.5 * rank * rank - 1.5) * rank
            sums += SIMD3<Double>(rank, second, third) * (value - median)
        }
        scale = sums.x / count
        skewness = sums.y.measured(in: sums.x, limit: 1)
        kurtosis = sums.z.measured(in: sums.x, limit: 1)
    }
}
