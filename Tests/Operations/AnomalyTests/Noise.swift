import ApusAnomaly
import ApusPrimitives
import Foundation

/// Made-up samples from a seed.
struct Noise {
    private var random: SeededRandom

    init(seed: UInt64) { random = SeededRandom(seed: seed) }

    mutating func uniform() -> Double { (Double(random.next() >> 11) + 0.5) * 0x1p-53 }

    mutating func normal() -> Double { (-2 * log(uniform())).squareRoot() * cos(2 * .pi * uniform()) }

    mutating func normal(_ count: Int, mean: Double = 0, deviation: Double = 1) -> [Double] {
        (0..<count).map { _ in mean + deviation * normal() }
    }
}

/// The verdicts of a new detector on samples that are `step` apart.
func judge(
    _ values: [Double], every step: Duration = .seconds(1), _ settings: AnomalySettings = AnomalySettings()
) -> [AnomalyVerdict] {
    var detector = AnomalyDetector(settings)
    return values.enumerated().map { detector.observe($1, at: .zero + step * $0) }
}
