import ApusPrimitives
import Foundation

/// Generates independent random samples from a seed.
public struct Noise {
    /// The distributions on which the rate of false alarms is measured.
    public enum Distribution: String, CaseIterable, Sendable {
        case normal, uniform, exponential
        case logNormal = "log-normal (σ = 1)"
        case student = "Student's t (3 degrees of freedom)"
        case poisson = "Poisson (mean 4)"

        /// A value that no one would take for noise: twelve standard deviations above the mean, or three times what
        /// one sample in 10,000 reaches if that is more.
        public var spike: Double {
            switch self {
            case .normal: 12
            case .uniform: 4
            case .exponential: 28
            case .logNormal: 124
            case .student: 67
            case .poisson: 39
            }
        }
    }

    private var random: SeededRandom

    public init(seed: UInt64) { random = SeededRandom(seed: seed) }

    /// Returns a number between 0 and 1, both excluded.
    public mutating func uniform() -> Double { (Double(random.next() >> 12) + 0.5) * 0x1p-52 }

    public mutating func normal() -> Double { (-2 * log(uniform())).squareRoot() * cos(2 * .pi * uniform()) }

    public mutating func normal(_ count: Int, mean: Double = 0, deviation: Double = 1) -> [Double] {
        (0..<count).map { _ in mean + deviation * normal() }
    }

    /// Counts the arrivals of a Poisson process, so the work grows with `mean`.
    public mutating func poisson(mean: Double) -> Double {
        var count = 0.0
        var time = -log(uniform())
        while time < mean {
            count += 1
            time -= log(uniform())
        }
        return count
    }

    public mutating func samples(_ count: Int, of distribution: Distribution) -> [Double] {
        (0..<count).map { _ in sample(of: distribution) }
    }

    private mutating func sample(of distribution: Distribution) -> Double {
        switch distribution {
        case .normal: return normal()
        case .uniform: return uniform()
        case .exponential: return -log(uniform())
        case .logNormal: return exp(normal())
        case .poisson: return poisson(mean: 4)
        case .student:
            let squares: Double = normal(3).reduce(0) { $0 + $1 * $1 }
            return normal() / (squares / 3).squareRoot()
        }
    }
}
