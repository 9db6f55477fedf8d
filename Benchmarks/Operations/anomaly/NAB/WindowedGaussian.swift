import Foundation

/// NAB's baseline detector. Its published score tells whether ``NABScorer`` scores as NAB does.
public enum WindowedGaussian {
    private static let window = 6400
    /// A full window moves on by this many rows at a time.
    private static let step = 100

    /// Scores each value by its one-sided tail in a normal distribution that is fitted to the window before it.
    public static func scores(of values: [Double]) -> [Double] {
        var fit = (end: 0, mean: 0.0, deviation: 1.0)
        return values.indices.map { row in
            guard row > 0 else { return 0 }
            let end = row <= window ? row : row - (row - window) % step
            if end != fit.end {
                let known = values[max(0, end - window)..<end]
                let mean = known.reduce(0, +) / Double(known.count)
                let deviation = (known.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / Double(known.count)).squareRoot()
                fit = (end, mean, deviation == 0 ? 1e-6 : deviation)
            }
            let share = 1 - erfc(abs(values[row] - fit.mean) / fit.deviation / 2.0.squareRoot()) / 2
            // The best thresholds lie next to 1, where the digits matter: twelve give the published scores.
            return (share * 1e12).rounded() / 1e12
        }
    }
}
